package connecttest

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/connect"
)

// checkSnapshot asks for a snapshot, crashes as soon as a worker would have confirmed the request,
// and expects all items once more.
func (r *sourceRun) checkSnapshot() error {
	t, err := r.open(0, 1, false)
	if err != nil {
		return err
	}
	r.tasks = []*sourceTask{t}
	plugin, ok := t.plugin.(connect.Snapshotter)
	if !ok {
		return errors.New("the SourceSystem has a SnapshotTable, but the source is no Snapshotter")
	}
	request := connect.SnapshotRequest{Table: r.system.SnapshotTable}
	if err := call(t.ctx, "Snapshot", func() error { return plugin.Snapshot(t.ctx, request) }); err != nil {
		return err
	}
	clear(r.topics.copies)
	r.repeats, r.progressed = true, time.Now()
	for stored := false; !stored; stored = t.err == nil && !t.batch.Partial {
		if err := r.pollAndCommit(t); err != nil {
			return err
		}
	}
	if err := r.stop(t, lost); err != nil {
		return err
	}
	if t, err = r.open(0, 1, false); err != nil {
		return err
	}
	r.tasks = []*sourceTask{t}
	for err == nil && len(r.topics.missing()) > 0 {
		err = r.pollAndCommit(t)
	}
	return cmp.Or(err, r.stop(t, clean))
}

func (r *sourceRun) pollAndCommit(t *sourceTask) error {
	if t.batch, t.err = t.pollOnce(); t.err != nil && !r.tolerate(t.err) {
		return t.err
	}
	if err := cmp.Or(r.accept(t), r.commit(t, nil)); err != nil {
		return err
	}
	if len(t.batch.Records) == 0 {
		time.Sleep(time.Millisecond) // for a source that does not wait
	}
	return r.stalled(fmt.Sprintf("the snapshot lacks items %v, and nothing new was stored", r.topics.missing()))
}
