package tier

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

func (t *task) remotePartition() metadata.RemotePartition {
	return metadata.RemotePartition{Topic: t.key.Topic, Partition: t.key.Number}
}

// nextGeneration returns the generation of the commit that follows r.
func (t *task) nextGeneration(r metadata.RemoteLog) int64 { return max(r.Generation, t.skipped) + 1 }

// manifest returns the manifest of r.
func (t *task) manifest(r metadata.RemoteLog) (*bucket.Manifest, error) {
	if r.Manifest == (metadata.ManifestID{}) {
		return bucket.EmptyManifest(t.key, r.End), nil
	}
	m, err := t.s.cfg.Bucket.Manifest(t.ctx, t.key, bucket.ObjectID(r.Manifest))
	if bucket.IsLost(err) {
		return nil, t.manifestLost(err)
	}
	return m, err
}

// manifestLost asks for the sweep that rebuilds the manifest, and returns the error for a job that
// needs it.
func (t *task) manifestLost(cause error) error {
	t.sweepBy(time.Now())
	return fmt.Errorf("the manifest is lost: %w", cause)
}

// checkManifest returns an error unless the bucket has the manifest of r.
func (t *task) checkManifest(r metadata.RemoteLog) error {
	if r.Manifest == (metadata.ManifestID{}) || r.Manifest == t.intact {
		return nil
	}
	err := t.s.cfg.Bucket.CheckManifest(t.ctx, t.key, bucket.ObjectID(r.Manifest))
	if err == nil {
		t.intact = r.Manifest
	}
	if bucket.IsLost(err) {
		return t.manifestLost(err)
	}
	return err
}

// withManifest returns r with the state of m.
func withManifest(r metadata.RemoteLog, m *bucket.Manifest) metadata.RemoteLog {
	r.Manifest = metadata.ManifestID(m.ID)
	r.Start = max(r.Start, m.Start)
	r.End = m.End
	r.LastEpoch = m.LastEpoch()
	r.Cleaned = m.Cleaned
	r.Purged = m.Purged
	r.Segments, r.Bytes = m.Size()
	r.Borrowed = m.BorrowedBytes()
	return r
}

// edit lets change edit the manifest of r, and commits the result if there is any.
func (t *task) edit(r metadata.RemoteLog, change func(*bucket.Edit) error) (committed bool, err error) {
	m, err := t.manifest(r)
	if err != nil {
		return false, err
	}
	if err := t.record(r); err != nil {
		return false, err
	}
	e := t.s.cfg.Bucket.Edit(m, t.nextGeneration(r))
	err = change(e)
	if err == nil && !e.Changed() {
		return false, nil
	}
	if err == nil {
		m, err = e.Write(t.ctx)
	}
	if err != nil {
		// The controller has never heard of these objects.
		t.discard(bucket.Garbage{Keys: e.Written()})
		return false, err
	}
	if err := t.commit(r, withManifest(r, m)); err != nil {
		// It may have taken effect before a retry was rejected, so only a sweep can tell.
		t.discard(bucket.Garbage{Incomplete: true})
		return false, err
	}
	t.intact = metadata.ManifestID(m.ID)
	t.discard(e.Garbage())
	return true, nil
}

// commit makes next the successor of r, and waits until the partition has it. It repeats the request
// until the outcome is known, since nothing else can be committed before.
func (t *task) commit(r, next metadata.RemoteLog) error {
	next.Generation = t.nextGeneration(r)
	request := controller.RemoteCommit{
		Partition:   t.remotePartition(),
		LeaderEpoch: t.epoch,
		Previous:    r.Generation,
		Log:         next,
		WasHeld:     r.Held,
		WasGiveUp:   r.GiveUp,
	}
	for failures := 1; ; failures++ {
		err := t.s.cfg.Controller.Commit(t.ctx, request)
		if err == nil {
			break
		}
		if errors.Is(err, controller.ErrRemoteRejected) {
			return t.rejected(err)
		}
		t.s.setProblem(t, fmt.Errorf("waiting for the controller to commit: %w", err))
		if err := t.sleep(backoff(failures)); err != nil {
			return err
		}
	}
	if r.Generation > 0 {
		t.discard(bucket.Garbage{Keys: []string{t.key.CommitKey(r.Generation)}})
	}
	return t.await(func(r metadata.RemoteLog) bool { return r.Generation >= next.Generation })
}

// rejectionPatience is how long the metadata may take to show why the controller rejected a request.
const rejectionPatience = time.Second

// rejected returns the error for a request that the controller has rejected. Usually the leadership
// has ended, which is no failure and soon cancels the task.
func (t *task) rejected(err error) error {
	_ = t.sleep(rejectionPatience) // the caller looks at the context
	return err
}

// raiseStart raises the log start offset, and waits until the partition has it.
func (t *task) raiseStart(start ids.Offset) error {
	err := t.s.cfg.Controller.RaiseStart(t.ctx, t.remotePartition(), t.epoch, start)
	if errors.Is(err, controller.ErrRemoteRejected) {
		return t.rejected(err)
	}
	if err != nil {
		return err
	}
	return t.await(func(r metadata.RemoteLog) bool { return r.Start >= start })
}

// await waits until the partition's remote log satisfies a condition.
func (t *task) await(done func(metadata.RemoteLog) bool) error {
	for !done(t.remote()) {
		select {
		case <-t.changed:
		case <-t.ctx.Done():
			return t.ctx.Err()
		}
	}
	return nil
}

func (t *task) sleep(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-t.ctx.Done():
		return t.ctx.Err()
	}
}

// record writes the commit object of r, if it may be missing. That must precede the next commit and
// every deletion, so that a reader without a broker always finds a complete manifest. It fails if
// the manifest is lost, because the object would hide an older commit that is intact.
func (t *task) record(r metadata.RemoteLog) error {
	if t.recorded == r.Generation {
		return nil
	}
	if err := t.checkManifest(r); err != nil {
		return err
	}
	err := t.s.cfg.Bucket.PutCommit(t.ctx, bucket.Commit{
		Partition:  t.key,
		Topic:      t.p.TopicPartition().Topic,
		Generation: r.Generation,
		Manifest:   bucket.ObjectID(r.Manifest),
		Owner:      t.s.cfg.Owner().Claimed,
		Start:      r.Start,
		Backfill:   r.Backfill,
		Compacted:  r.Compacted,
		Detached:   r.Detached,
	})
	if errors.Is(err, bucket.ErrOtherCommit) {
		t.comparedAt = -1
	}
	if err == nil {
		t.recorded = r.Generation
	}
	return err
}
