package history

// RemoveMarkerOffsets renumbers the offsets of a history whose transactions all committed as if
// markers took none, so that Judge applies. Reads must have every record and no marker. An offset that
// is not among them gets a number beyond the end of its partition, which Judge reports.
func (h *History) RemoveMarkerOffsets() {
	type place struct {
		partition int32
		offset    int64
	}
	ranks, counts := make(map[place]int64, len(h.Reads)), map[int32]int64{}
	for i, r := range h.Reads {
		ranks[place{r.Partition, r.Offset}], h.Reads[i].Offset = counts[r.Partition], counts[r.Partition]
		counts[r.Partition]++
	}
	rank := func(partition int32, offset int64) int64 {
		if n, ok := ranks[place{partition, offset}]; ok {
			return n
		}
		return counts[partition] + 1 + offset
	}
	for i, a := range h.Acked {
		h.Acked[i].Offset = rank(a.ID.Partition, a.Offset)
	}
	for i, e := range h.Groups {
		if e.Kind == 'D' {
			h.Groups[i].From, h.Groups[i].To = rank(e.Partition, e.From), rank(e.Partition, e.To)
		}
	}
}
