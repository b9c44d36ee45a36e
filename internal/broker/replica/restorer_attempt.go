package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// attempt tries once to end a replica's wait.
func (r *Restorer) attempt(j *restoreJob) error {
	pending, ok := j.p.PendingRestore()
	if !ok {
		return nil
	}
	logger := r.logger.With("partition", j.p.TopicPartition().String(), "reason", pending.Reason)
	err := r.restore(j, pending, logger)
	if err == nil || errors.Is(err, partition.ErrStaleRestore) || errors.Is(err, errTurnEnded) || r.ctx.Err() != nil {
		return err
	}
	if _, local := errors.AsType[localError](err); !local {
		copies, copyErr := j.p.CopyInstead()
		if copies {
			logger.Warn("cannot start the replica from the bucket; copying it from the leader instead", "cause", err)
			return nil
		}
		err = errors.Join(err, copyErr)
	}
	r.mu.Lock()
	first := j.err == nil
	r.mu.Unlock()
	switch {
	case first && pending.Leads:
		logger.Error("the partition is unavailable until its leader is restored from the bucket; retrying",
			"remote_end", pending.Remote.ServedEnd(), "cause", err)
	case first:
		logger.Error("the replica cannot follow its leader until it is restored from the bucket; retrying", "cause", err)
	}
	return err
}

func (r *Restorer) restore(j *restoreJob, pending partition.Restore, logger *slog.Logger) error {
	if pending.Downloads() {
		return r.download(j, pending, logger)
	}
	manifest := new(bucket.Manifest)
	if pending.NeedsManifest() {
		var err error
		manifest, err = r.loadManifest(j, pending)
		if err == nil {
			err = r.checkDiscardable(j.p.Log(), pending.Remote, manifest)
		}
		if err != nil {
			return err
		}
	}
	discarded, err := j.p.Restore(pending, manifest.Epochs, manifest.Producers)
	if err != nil {
		return err
	}
	logger = logger.With("offset", pending.Remote.ServedEnd())
	if discarded.From < discarded.To {
		logger = logger.With("discarded_from", discarded.From, "discarded_to", discarded.To-1)
	}
	justRestored := discarded.From == discarded.To && j.p.State().PartitionEpoch == 0
	switch {
	case discarded.Diverged:
		logger.Warn("restarted the log at the end of the remote log, and discarded local records that conflict with it")
	case pending.Leads && !justRestored:
		logger.Warn("restarted the leader's log at the end of the remote log; any records that were not uploaded are lost")
	default:
		logger.Info("restarted the log at the end of the remote log")
	}
	return nil
}

// checkDiscardable returns an error unless the bucket has the records that a restart removes from l.
func (r *Restorer) checkDiscardable(l *log.Log, remote metadata.RemoteLog, m *bucket.Manifest) error {
	from := max(l.LocalStartOffset(), remote.Start)
	end := min(l.EndOffset(), m.End)
	if from >= end {
		return nil
	}
	err := r.bucket.CheckPresent(r.ctx, m, from, end, nil)
	if err == nil && remote.HasLoss() && from < remote.LostEnd && remote.LostBase < end {
		err = bucket.ErrDamaged
	}
	if !bucket.IsLost(err) {
		return err
	}
	tp := l.TopicPartition()
	return fmt.Errorf("that would delete its offsets %d to %d, some of which the bucket has lost: %w; restore the objects, "+
		"or give up all records below offset %d with moldau topic trim %s:%d --before %[4]d", from, end-1, err, end, tp.Topic, tp.Partition)
}

// loadManifest downloads the manifest of a restore. While the bucket hangs, a follower's first
// attempt shares the timeout of the downloads ahead of it. Otherwise a thousand new replicas would
// each wait for their own before they copy from their leaders.
func (r *Restorer) loadManifest(j *restoreJob, pending partition.Restore) (*bucket.Manifest, error) {
	if r.bucket == nil {
		return nil, errNoBucket
	}
	r.mu.Lock()
	hung := r.mu.hung
	shares := !pending.Leads && j.failures == 0 && !j.queuedAt.After(r.mu.hungAt)
	r.mu.Unlock()
	if hung != nil && shares {
		return nil, hung
	}
	ctx, cancel := context.WithTimeout(r.ctx, manifestTimeout)
	defer cancel()
	where := bucket.Partition{Topic: j.key.Topic, Number: j.key.Partition}
	m, err := r.bucket.Manifest(ctx, where, bucket.ObjectID(pending.Remote.Manifest))
	r.recordDownload(err, ctx.Err() != nil)
	if err == nil && m.End != pending.Remote.End {
		return nil, fmt.Errorf("manifest %s ends at offset %d, but the metadata says %d",
			where.ManifestKey(m.ID), m.End, pending.Remote.End)
	}
	return m, err
}

func (r *Restorer) recordDownload(err error, timedOut bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		r.mu.hung = nil
	case timedOut:
		r.mu.hung = fmt.Errorf("the bucket has not responded for %v", manifestTimeout)
		r.mu.hungAt = time.Now()
	}
}
