package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/tier/owner"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/log"
)

// tieringReport implements handler.Deps.TieringReport. Unless the query asks for a probe, it makes no
// request to the bucket.
func (b *brokerRole) tieringReport(ctx context.Context, query wire.TieringQuery, asked map[ids.TopicPartition]bool) wire.TieringReport {
	report := b.ownTieringReport(ctx, query, asked)
	if query.Survey {
		img := b.metadata.Image()
		for t := range img.Topics() {
			for i, p := range t.Partitions {
				if p.Leader == ids.NoNode {
					addLeaderless(&report, img, t, int32(i))
				}
			}
		}
	}
	return report
}

// ownTieringReport leaves out the partitions without a leader, for which the whole cluster has to be searched.
func (b *brokerRole) ownTieringReport(ctx context.Context, query wire.TieringQuery, asked map[ids.TopicPartition]bool) wire.TieringReport {
	var report wire.TieringReport
	if b.cfg.Remote.Enabled {
		report.URL = b.cfg.Remote.URL
		if query.ProbeMs > 0 {
			report.ProbeProblems = b.remote.probe.problems(ctx, query.ProbeMs)
		}
		report.Problem = lastingProblem(b.remote.bucketProblem(query.Survey || asked == nil))
	}
	hosted := b.metadata.hosted.Load()
	if query.Survey || asked == nil {
		for t, numbers := range hosted.Topics() {
			for _, i := range numbers {
				b.addTieredReplica(&report, t, i, query.Survey)
			}
		}
		return report
	}
	for tp := range asked {
		if t, ok := hosted.Image.Topic(tp.Topic); ok && tp.Partition >= 0 && int(tp.Partition) < len(t.Partitions) {
			b.addTieredReplica(&report, t, tp.Partition, false)
		}
	}
	return report
}

// lastingProblem returns the text of a problem, or "" for none and for the moment after a start or a
// claim in which the broker has not looked at the bucket yet.
func lastingProblem(err error) string {
	if err == nil || errors.Is(err, owner.ErrUnchecked) {
		return ""
	}
	return err.Error()
}

// addLeaderless adds a partition without a leader, if it has a remote log.
func addLeaderless(report *wire.TieringReport, img *metadata.Image, t *metadata.Topic, number int32) {
	if remote, ok := img.RemoteLog(t.ID, number); ok && !remote.Detached {
		report.Leaderless = append(report.Leaderless, wire.LeaderlessPartition{
			Topic:       t.Name,
			Partition:   number,
			UploadedEnd: int64(remote.ServedEnd()),
			RemoteBytes: remote.Bytes,
		})
	}
}

// describeLoss returns what is lost of a remote log, or nil.
func describeLoss(remote metadata.RemoteLog, replicas []ids.NodeID) *wire.TieredLoss {
	if !remote.HasLoss() {
		return nil
	}
	loss := &wire.TieredLoss{Base: int64(max(remote.Start, remote.LostBase)), End: int64(remote.LostEnd)}
	for _, id := range replicas {
		loss.Replicas = append(loss.Replicas, int32(id))
	}
	return loss
}

// addTieredReplica adds this broker's replica of a partition, if it has one and that is tiered. A
// survey leaves out followers that have no problem, unless records are lost.
func (b *brokerRole) addTieredReplica(report *wire.TieringReport, t *metadata.Topic, number int32, survey bool) {
	if !slices.Contains(t.Partitions[number].Replicas, b.cfg.NodeID) {
		return
	}
	p, err := b.table.ByID(t.ID, number)
	if err != nil {
		return
	}
	remote, ok := p.Remote()
	if !ok {
		remote.Detached = true
	}
	if remote.Detached && !p.Log().Config().Tiered {
		return
	}
	leads := t.Partitions[number].Leader == b.cfg.NodeID
	problem := lastingProblem(cmp.Or(b.remote.problem(t.ID, number), p.Gap()))
	if survey && !leads && problem == "" && !remote.HasLoss() {
		return
	}
	r := describeTiered(p, remote)
	r.Leader = leads
	r.MoveWaits = remote.InDoubt() && t.Partitions[number].Moving() && t.Partitions[number].Removing() != nil
	r.Loss = describeLoss(remote, t.Partitions[number].Replicas)
	if leads && problem == "" && r.Loss != nil { // an earlier leader has found it
		problem = fmt.Sprintf("offsets between %d and %d were found lost from the bucket; wait until this leader has checked the objects", r.Loss.Base, r.Loss.End-1)
	}
	r.Problem = problem
	r.Warning = b.remote.tasks.Warning(t.ID, number)
	if err := measureTiered(&r, p.Log(), remote); err != nil {
		r.Bytes = -1
		r.Problem = cmp.Or(problem, fmt.Sprintf("cannot read the local log: %v; check the broker's disks", err))
	}
	report.Replicas = append(report.Replicas, r)
}

// describeTiered returns what is known of a tiered replica without reading its disk.
func describeTiered(p *partition.Partition, remote metadata.RemoteLog) wire.TieredReplica {
	l, tp, policy := p.Log(), p.TopicPartition(), p.Policy().Upload
	r := wire.TieredReplica{
		Topic:      tp.Topic,
		Partition:  tp.Partition,
		State:      wire.TieringActive,
		Delayed:    policy.LagMs != 0 && policy.LagBytes != 0,
		Start:      int64(l.StartOffset()),
		LocalBytes: l.SizeBytes(),
	}
	r.LocalStart = max(r.Start, int64(l.LocalStartOffset()))
	r.UploadedEnd = r.Start
	if !remote.Detached {
		r.Held = remote.Holds(l.LocalStartOffset())
		r.UploadedEnd = max(r.Start, int64(remote.End))
		r.RemoteBytes = remote.Bytes
		r.RemoteObjects = remote.Segments
	}
	backfill := remote.Backfill
	if !remote.Compacted {
		backfill = min(backfill, l.SealedEnd()) // the active segment is uploaded like any later one
	}
	switch {
	case remote.Download:
		r.State = wire.TieringDownloading
	case !l.Config().Tiered:
		r.State = wire.TieringStopping
	case policy.Paused:
		r.State = wire.TieringPaused
	case remote.Detached:
		r.State = wire.TieringStarting
	case r.UploadedEnd < int64(backfill):
		r.State = wire.TieringBackfilling
		r.BackfillEnd = int64(backfill)
	}
	return r
}

// measureTiered fills in the total size, and what waits for upload.
func measureTiered(r *wire.TieredReplica, l *log.Log, remote metadata.RemoteLog) error {
	from, sealed := ids.Offset(max(r.UploadedEnd, r.LocalStart)), l.SealedEnd()
	active, err := l.BytesFrom(sealed) // first, so that an append in between cannot make the difference negative
	if err != nil {
		return err
	}
	pending, err := l.BytesFrom(from)
	if err != nil {
		return err
	}
	r.Bytes = r.LocalBytes
	if remote.ServedEnd() > remote.Start {
		r.Bytes = remote.Bytes + pending
	}
	if from >= sealed {
		return nil
	}
	r.WaitingBytes = max(0, pending-active)
	for end := from; end < sealed; r.WaitingSegments++ {
		next := l.SegmentEnd(end)
		if next <= end {
			break // the log was truncated meanwhile
		}
		end = next
	}
	oldestMs, found, err := l.TimestampAt(from, sealed)
	if found && oldestMs >= 0 {
		r.WaitingAgeMs = max(0, time.Now().UnixMilli()-oldestMs)
	}
	return err
}
