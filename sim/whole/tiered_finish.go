package whole

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// orphanMax is how long a healthy cluster may keep an object that nothing reaches. A new leader sweeps
// after one grace period. If it finds objects of a generation that was never committed, it takes that
// generation, and deletes them after a second one. A cluster that has restarted deletes nothing for ten
// intervals.
const orphanMax = 2*grace + 12*taskInterval

// finishTiered checks a cluster that has healed, and to which nothing is written any more.
func (w *tieredWorld) finishTiered() error {
	cl := w.client(w.operator)
	defer cl.Close()
	if err := w.awaitWhole(recoveryMax); err != nil {
		return err
	}
	if err := eventually(recoveryMax, "ending the transactions", func(ctx context.Context) error { return w.abortHanging(ctx, cl) }); err != nil {
		return err
	}
	for _, t := range w.model.liveTopics() {
		if t.kind == kindToggled && t.unsettled.Load() {
			if err := w.enableAgain(cl, t); err != nil {
				return err
			}
		}
	}
	// Reading first finds records still on disk, but its new leaders sweep what the old ones have missed.
	steps := []func(*kgo.Client) error{w.readEveryTopic, w.awaitTidyBucket}
	if w.rng.IntN(2) == 0 {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if err := step(cl); err != nil {
			return err
		}
	}
	for _, t := range w.model.liveTopics() {
		if err := eventually(patience, "comparing the bucket with "+t.name, func(ctx context.Context) error { return w.compareBucket(ctx, cl, t) }); err != nil {
			return err
		}
	}
	return nil
}

// abortHanging does what moldau txn abort does, and returns nil once no transaction is open. Only an
// unclean election may leave one hanging.
func (w *tieredWorld) abortHanging(ctx context.Context, cl *kgo.Client) error {
	topics, err := admin.FetchTopics(ctx, cl, nil)
	if err != nil {
		return err
	}
	open, err := admin.FindOpenTxns(ctx, cl, admin.PartitionLeaders(topics))
	if err != nil || len(open) == 0 {
		return err
	}
	if open, err = admin.FindOwners(ctx, cl, open); err != nil {
		return err
	}
	for _, txn := range open {
		elected := func(t *tieredTopic) bool { return t.name == txn.Topic && t.era.Load() > 0 }
		if txn.Owner != nil || !slices.ContainsFunc(w.model.liveTopics(), elected) {
			continue
		}
		marker := kadm.TxnMarkers{ProducerID: txn.ProducerID, ProducerEpoch: txn.ProducerEpoch, CoordinatorEpoch: max(txn.CoordinatorEpoch, 0)}
		marker.Topics.Add(txn.Topic, txn.Partition)
		_, err := kadm.NewClient(cl).WriteTxnMarkers(ctx, marker)
		w.trace.add("operator: aborts the transaction at offset %d of %s: %v", txn.StartOffset, txn.Topic, err)
	}
	return fmt.Errorf("transactions are open: %+v", open)
}

func (w *tieredWorld) readEveryTopic(cl *kgo.Client) error {
	for _, t := range w.model.liveTopics() {
		if err := w.readEveryReplica(cl, t); err != nil {
			return err
		}
	}
	return nil
}

// readEveryReplica makes each replica of a topic the leader, and reads all of it there.
func (w *tieredWorld) readEveryReplica(cl *kgo.Client, t *tieredTopic) error {
	read := map[int32]bool{}
	for done := false; !done; {
		// The replicas are looked up each time, because a move that has timed out may still take effect.
		err := eventually(recoveryMax, "reading "+t.name, func(ctx context.Context) error {
			p, err := describe(ctx, cl, t)
			if err != nil {
				return err
			}
			if len(p.Replicas) != int(t.replicas) || t.era.Load()%2 == 1 {
				return fmt.Errorf("it has the replicas %v in era %d", p.Replicas, t.era.Load())
			}
			next := slices.IndexFunc(p.Replicas, func(id int32) bool { return !read[id] })
			if done = next < 0; done {
				return nil
			}
			err = w.readReplica(ctx, cl, t, p.Replicas[next])
			read[p.Replicas[next]] = err == nil
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *tieredWorld) readReplica(ctx context.Context, cl *kgo.Client, t *tieredTopic, id int32) error {
	if err := lead(ctx, cl, t, id); err != nil {
		return fmt.Errorf("node %d: %w", id, err)
	}
	_, _, uncommitted := w.readWhole(ctx, cl, t, false)
	_, _, committed := w.readWhole(ctx, cl, t, true)
	return errors.Join(uncommitted, committed)
}

// readWhole reads a topic from its start, looks up a time, and tells the model that the log ends there.
func (w *tieredWorld) readWhole(ctx context.Context, cl *kgo.Client, t *tieredTopic, committed bool) ([]placed, *visit, error) {
	v, err := w.visit(ctx, cl, t, committed)
	if err != nil {
		return nil, nil, err
	}
	v.final = true
	rest := v.newReading(0)
	records, next, err := v.scan(ctx, v.start, 1<<20, math.MaxInt)
	if err != nil {
		return nil, nil, err
	}
	rest.start, err = v.listOffset(ctx, earliestOffset)
	if err != nil {
		return nil, nil, err
	}
	rest.span = t.end(rest.span)
	rest.from = max(next, rest.start)
	rest.to = math.MaxInt64
	err = errors.Join(w.model.addReading(t, rest, nil), v.lookUp(ctx, w.trace.began.Add(between(w.rng, 0, tieredFaults))))
	return records, v, err
}

// awaitTidyBucket waits until everything is uploaded and compacted, and the bucket has only what its
// newest commits reach. No orphan may stay for longer than orphanMax.
func (w *tieredWorld) awaitTidyBucket(cl *kgo.Client) error {
	var since map[string]time.Time
	for began := time.Now(); ; time.Sleep(taskInterval) {
		// A transaction that times out adds a marker even to a partition to which it wrote nothing.
		ends, err := w.findEnds(cl)
		if err != nil {
			return err
		}
		orphans, behind := w.surveyBucket(ends)
		if len(orphans) == 0 && behind == nil {
			return nil
		}
		if time.Since(began) > recoveryMax {
			return fmt.Errorf("the bucket has not settled after %v: %w, orphans %v", recoveryMax, behind, orphans)
		}
		for key := range orphans {
			if first, ok := since[key]; ok {
				orphans[key] = first
			}
			if time.Since(orphans[key]) > orphanMax {
				return fmt.Errorf("orphan: %s has been unreachable for more than %v", key, orphanMax)
			}
		}
		since = orphans
	}
}

// manifestKeys returns the keys of a manifest and of its pages.
func manifestKeys(p bucket.Partition, m *bucket.Manifest) []string {
	keys := []string{p.ManifestKey(m.ID)}
	for _, page := range m.Pages {
		keys = append(keys, strings.TrimSuffix(p.ManifestKey(page.ID), ".manifest")+".page")
	}
	return keys
}

func (w *tieredWorld) findEnds(cl *kgo.Client) (map[*tieredTopic]int64, error) {
	ends := map[*tieredTopic]int64{}
	for _, t := range w.model.liveTopics() {
		err := eventually(recoveryMax, "finding the end of "+t.name, func(ctx context.Context) error {
			v, err := w.visit(ctx, cl, t, false)
			if err == nil {
				ends[t] = v.end
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return ends, nil
}

// surveyBucket returns the objects of partitions that nothing reaches, with the present time, and an
// error if a remote log is not complete.
func (w *tieredWorld) surveyBucket(ends map[*tieredTopic]int64) (orphans map[string]time.Time, behind error) {
	orphans = map[string]time.Time{}
	for _, o := range slices.Concat(w.bucket.objects.Objects("commits/"), w.bucket.objects.Objects("topics/")) {
		orphans[o.Key] = time.Now()
	}
	for t, end := range ends {
		r, err := loadRemoteLog(w.bucket.objects, t.key)
		if err != nil {
			return nil, err
		}
		delete(orphans, t.key.CommitKey(r.commit.Generation))
		for _, key := range manifestKeys(t.key, r.manifest) {
			delete(orphans, key)
		}
		for _, s := range r.segments {
			delete(orphans, t.key.SegmentKey(s))
		}
		switch m := r.manifest; {
		case int64(m.End) != end || r.commit.Generation == 0 || r.commit.Detached:
			behind = fmt.Errorf("%s ends at %d, and its remote log at %d (%+v)", t.name, end, m.End, r.commit)
		case t.retention > 0 && len(r.segments) > 0:
			behind = fmt.Errorf("%s has expired segments from offset %d", t.name, m.Start)
		case t.compacted && len(r.segments) > 0 && (m.Cleaned < m.End || m.PurgeDueMs != 0):
			behind = fmt.Errorf("%s ends at %d, and its compaction is at %+v", t.name, end, m.Compaction)
		}
	}
	return orphans, behind
}

// compareBucket requires a reader of the bucket alone to get the table or the records that a consumer
// gets. In the bucket, a compacted topic must have one value of each key, and no tombstone.
func (w *tieredWorld) compareBucket(ctx context.Context, cl *kgo.Client, t *tieredTopic) error {
	served, v, err := w.readWhole(ctx, cl, t, true)
	if err != nil {
		return err
	}
	r, err := loadRemoteLog(w.bucket.objects, t.key)
	if err != nil {
		return err
	}
	var stored []placed
	for _, s := range r.segments {
		records, err := w.readSegment(t, r, s, reading{committed: true, final: true})
		if err != nil {
			return err
		}
		stored = append(stored, records...)
	}
	if t.compacted {
		served = latestValues(served)
	}
	if int64(r.commit.Start) != v.start || !slices.Equal(served, stored) {
		return fmt.Errorf("node %d serves the offsets %v from %d, and the bucket has %v from %d", v.node, offsetsOf(served), v.start, offsetsOf(stored), r.commit.Start)
	}
	return nil
}

// latestValues returns what complete compaction leaves of records.
func latestValues(records []placed) []placed {
	latest := map[string]int64{}
	for _, p := range records {
		latest[p.key] = p.offset
	}
	return slices.DeleteFunc(records, func(p placed) bool { return p.value == nil || latest[p.key] != p.offset })
}

func offsetsOf(records []placed) (offsets []int64) {
	for _, p := range records {
		offsets = append(offsets, p.offset)
	}
	return offsets
}
