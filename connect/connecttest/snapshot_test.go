package connecttest

import (
	"context"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

const tableRows = 5

// A tableSource reads a row with each poll. A snapshot starts again at the first.
type tableSource struct {
	next, snapshot int64 // snapshot is the next row of one, or tableRows
	forgets        bool
}

func (s *tableSource) Snapshot(context.Context, connect.SnapshotRequest) error {
	s.snapshot = 0
	return nil
}

func (*tableSource) Snapshots() []connect.SnapshotProgress { return nil }
func (*tableSource) Close() error                          { return nil }

func (s *tableSource) Poll(context.Context) (connect.Batch, error) {
	row := &s.next
	if *row == tableRows {
		row = &s.snapshot
	}
	if *row == tableRows {
		time.Sleep(100 * time.Millisecond)
		return connect.Batch{}, nil
	}
	record := connect.Record{Topic: "t", Value: connect.Data{Value: *row}}
	*row++
	offset := map[string]any{"next": s.next, "snapshot": s.snapshot}
	if s.forgets {
		offset["snapshot"] = tableRows
	}
	return connect.Batch{Records: []connect.Record{record}, Offsets: []connect.SourceOffset{{Offset: offset}}}, nil
}

func TestASnapshotMustSurviveACrash(t *testing.T) {
	for forgets, want := range map[bool]string{false: "", true: "the snapshot lacks items [1 2 3 4]"} {
		open := func(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
			s := &tableSource{snapshot: tableRows, forgets: forgets}
			if len(task.Offsets) > 0 {
				s.next, s.snapshot = task.Offsets[0].Offset["next"].(int64), task.Offsets[0].Offset["snapshot"].(int64)
			}
			return s, nil
		}
		system := SourceSystem{
			Present:       tableRows,
			SnapshotTable: "t",
			Item:          func(r connect.Record) (int, bool) { return int(r.Value.Value.(int64)), true },
		}
		checkVerdict(t, sourceScenarios[:1], want, func(newRun func(connect.Plugin) *run) error {
			return runSource(newRun(connect.Plugin{NewSource: open, MaxTasks: 1, ExactlyOnce: true}), system)
		})
	}
}
