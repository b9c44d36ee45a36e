package restore

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A verifier collects the result of Verify.
type verifier struct {
	*reading
	progress *counter[int64]

	mu     sync.Mutex // guards result while partitions are worked on
	result Verdict
}

// A Verdict is the result of Verify.
type Verdict struct {
	backupapi.Verification
	// Damaged has the partitions whose objects have a problem. One may be listed twice.
	Damaged []bucket.Partition
}

// Verify reads every object of a restore point, and reports all that would keep it from being restored.
// It returns an error only if it could not find out. progress counts bytes, and may be nil.
func Verify(ctx context.Context, b *bucket.Bucket, point *bucket.Point, progress func(done, total int64)) (Verdict, error) {
	v := new(verifier)
	v.result.Point = describePoint(point.PointID)
	v.result.Topics = len(point.Topics)
	withSecrets := v.checkMetadata(b, point)
	isPurged, err := b.Purged(ctx)
	if err != nil {
		return v.result, fmt.Errorf("listing the purged topics: %w", err)
	}
	v.reading = newReading(b, point, isPurged, withSecrets, func(string) bool { return true })
	var total int64
	for _, p := range v.parts() {
		total += p.Bytes
	}
	v.progress = newCounter(total, progress)
	err = forEach(ctx, v.parts(), v.checkPart)
	if err == nil {
		err = v.endTransactions(ctx)
	}
	if err == nil {
		err = v.checkPositions(ctx)
	}
	v.summarize()
	return v.result, err
}

// checkMetadata reports whether the point's secrets can be read.
func (v *verifier) checkMetadata(b *bucket.Bucket, point *bucket.Point) (withSecrets bool) {
	if _, err := readMetadata(point.Metadata); err != nil {
		v.addProblem("the metadata: %v", err)
	}
	switch {
	case point.KeyID == "":
		v.result.Notes = append(v.result.Notes, "The point has no users or other secrets, because the cluster had no backup.key.file.")
		return false
	case b.Key() == nil:
		v.result.Notes = append(v.result.Notes, "Users and encrypted topics were not checked, because that needs the key.")
		return false
	}
	_, err := readSecrets(point, b.Key())
	if err != nil {
		v.addProblem("%v", err)
	}
	return b.Key().ID() == point.KeyID
}

func (v *verifier) addProblem(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.result.Problems = append(v.result.Problems, fmt.Sprintf(format, args...))
}

func (v *verifier) addDamaged(p *part) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.result.Damaged = append(v.result.Damaged, p.key)
}

// checkPart goes on after a damaged segment, and gives the partition a problem only if its log is unknown.
func (v *verifier) checkPart(ctx context.Context, p *part) error {
	left := p.Bytes
	defer func() { v.progress.add(left) }()
	scanErr := p.scan(ctx)
	if scanErr != nil && !isLasting(scanErr) {
		return scanErr
	}
	for _, s := range p.segments {
		if err := p.source.Verify(ctx, p.key, s); isLasting(err) {
			v.addProblem("partition %s: offsets %d to %d: %v", p.name(), s.Base, s.End-1, err)
			v.addDamaged(p)
		} else if err != nil {
			return err
		}
		v.progress.add(min(s.Bytes, left))
		left -= min(s.Bytes, left)
	}
	last := p.lastEpoch()
	if scanErr == nil && last >= 0 && (last != p.LastEpoch || last > p.LeaderEpoch) {
		v.addProblem("partition %s: its batches reach leader epoch %d, but the point says that they end in epoch %d, and that the partition has %d",
			p.name(), last, p.LastEpoch, p.LeaderEpoch)
	}
	return scanErr
}

// checkPositions looks for committed offsets beyond the end of their partition. A client may commit any
// number, so it is a problem only if the commit's leader epoch shows that the records had been read.
func (v *verifier) checkPositions(ctx context.Context) error {
	topics := map[string]*topic{}
	for _, t := range v.topics {
		topics[t.Name] = t
	}
	unexplained := 0
	err := v.readGroups(ctx, time.Now(), func(_ *part, records iter.Seq2[[]byte, []byte]) {
		for key, value := range records {
			at, ok := group.DecodePosition(key, value)
			if !ok {
				continue
			}
			t := topics[at.Topic]
			if t.Omitted != "" || t.ID != at.TopicID || at.Partition < 0 || int(at.Partition) >= len(t.Partitions) {
				continue
			}
			switch p := &t.Partitions[at.Partition]; {
			case at.Offset <= p.End:
			case at.LeaderEpoch >= max(p.LastEpoch, 0):
				v.addProblem("group %q has committed offset %d of partition %s, which ends at %d", at.Group, at.Offset, at.TopicPartition, p.End)
			default:
				v.mu.Lock()
				unexplained++
				v.mu.Unlock()
			}
		}
	})
	if unexplained > 0 {
		v.result.Notes = append(v.result.Notes, fmt.Sprintf("Groups have %s beyond the end of a partition. Clients have set them there, or an unclean election has shortened the log.",
			prose.Count(unexplained, "position")))
	}
	return err
}

func (v *verifier) summarize() {
	for _, t := range v.topics {
		v.result.Partitions += len(t.parts)
		v.result.Bytes += t.bytes()
	}
	for i, t := range v.topics {
		if t.Omitted == purged || v.point.Topics[i].Omitted != "" {
			v.result.Omitted = append(v.result.Omitted, backupapi.Omitted{Topic: t.Name, Reason: string(t.Omitted)})
		}
	}
	for _, p := range v.parts() {
		if p.problem != nil {
			v.addProblem("%v", p.problem)
			v.addDamaged(p)
		}
	}
	slices.Sort(v.result.Problems)
}
