package segment

import (
	"bytes"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// Apache Kafka before 4.1 wrote one index entry for all batches of an append: the last offset of
// the append, with the position of its first batch. A scan must start at the batch of that offset.
func TestFloorOfAnEntryForSeveralBatches(t *testing.T) {
	const batches, together, records = 12, 3, 2
	for _, compacted := range []int{0, 1} { // records removed from the end of each batch
		var log, index []byte
		var positions []int64
		for i := range batches {
			builder := record.NewBuilder()
			for range records {
				builder.Append(1000, nil, []byte("value"))
			}
			b := builder.MustBuild()
			b.SetBaseOffset(ids.Offset(i * records))
			positions = append(positions, int64(len(log)))
			log = append(log, b...)
			if i%together == together-1 {
				e := offsetEntry{
					relOffset: uint32(int(b.LastOffset()) - compacted),
					position:  uint32(positions[i+1-together]),
				}.encode()
				index = append(index, e[:]...)
			}
		}
		r := NewReader(0, Files{
			Log:         File{Data: bytes.NewReader(log), Size: int64(len(log))},
			OffsetIndex: File{Data: bytes.NewReader(index), Size: int64(len(index))},
		})
		sc := NewScanner(r.log, r.size)
		defer sc.Close()
		for o := range batches * records {
			want := int64(0)
			if entries := (o + 1 + compacted) / (together * records); entries > 0 {
				want = positions[entries*together-1]
			}
			if from, err := r.floorByOffset(sc, ids.Offset(o)); err != nil || from != want {
				t.Errorf("the scan for offset %d starts at byte %d, want %d: %v", o, from, want, err)
			}
		}
		if at, ok := r.floorByPosition(sc, positions[together]); !ok || at != positions[together] {
			t.Errorf("the entry is at byte %d (%v), want %d", at, ok, positions[together])
		}
	}
}
