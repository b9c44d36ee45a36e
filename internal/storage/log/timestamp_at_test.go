package log

import (
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestTimestampAt(t *testing.T) {
	zipped, err := record.NewBuilder().Append(500, nil, nil).Append(400, nil, nil).Build(record.Gzip)
	if err != nil {
		t.Fatal(err)
	}
	marker := record.EndTxnMarker{ProducerID: 7, Commit: true}
	cfg := DefaultConfig()
	cfg.SegmentBytes = 200
	l := newTestEnv(t, vfs.NewMem()).create(cfg)
	if _, found, err := l.TimestampAt(0, 0); found || err != nil {
		t.Errorf("an empty log: found %v, %v", found, err)
	}
	mustAppend(t, l, record.NewBuilder().Append(100, nil, nil).Append(300, nil, nil).Append(200, nil, nil).MustBuild())
	mustAppend(t, l, marker.Build(900)) // offset 3
	mustAppend(t, l, zipped)
	mustAppend(t, l, marker.Build(901)) // offset 6
	if n := len(*l.segments.Load()); n < 2 {
		t.Fatalf("the log has %d segments, want several", n)
	}
	for _, c := range []struct {
		from, bound ids.Offset
		want        int64
	}{{0, 7, 100}, {1, 7, 300}, {2, 7, 200}, {3, 7, 500}, {3, 4, -1}, {4, 7, 500}, {5, 7, 400}, {5, 5, -1}, {6, 7, -1}, {7, 7, -1}, {99, 7, -1}} {
		if got, found, err := l.TimestampAt(c.from, c.bound); got != c.want || found != (c.want >= 0) || err != nil {
			t.Errorf("from %d below %d: got %d, %v, %v; want %d", c.from, c.bound, got, found, err, c.want)
		}
	}
	l.SetHighWatermark(7)
	if err := l.AdvanceStart(2); err != nil {
		t.Fatal(err)
	}
	if got, _, err := l.TimestampAt(0, 7); got != 200 || err != nil {
		t.Errorf("from below the start: got %d, %v; want 200", got, err)
	}
}
