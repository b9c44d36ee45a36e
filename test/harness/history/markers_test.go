package history

import (
	"slices"
	"testing"
)

func TestRemoveMarkerOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		acked    [2]int64 // the offsets of two records, which are stored at 0 and 2
		consumed []int64
		want     []string
	}{
		"only a marker between them": {[2]int64{0, 2}, []int64{0, 2}, nil},
		"acknowledged at the marker": {[2]int64{0, 1}, []int64{0, 2}, []string{"moved", "not consumed"}},
		"the first is skipped":       {[2]int64{0, 2}, []int64{2}, []string{"skipped"}},
		"the marker is consumed":     {[2]int64{0, 2}, []int64{0, 1, 2}, []string{"skipped"}},
	} {
		h := &History{}
		for i, stored := range []int64{0, 2} {
			id := ID{Seq: int64(i)}
			h.Sent, h.Acked, h.Reads = append(h.Sent, id), append(h.Acked, Ack{ID: id, Offset: c.acked[i]}), append(h.Reads, Read{ID: id, Offset: stored})
		}
		for _, offset := range c.consumed {
			h.Groups = append(h.Groups, GroupEvent{Kind: 'D', From: offset, To: offset})
		}
		h.RemoveMarkerOffsets()
		var got []string
		for _, v := range h.Judge().Violations {
			got = append(got, v.Kind)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
