package metrics

import (
	"github.com/moldau/moldau/internal/broker/tier"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// Tiering is a broker's part of tiered storage.
type Tiering struct {
	// Report returns a survey of the tiered replicas. It may read from disk.
	Report func() wire.TieringReport
	Tasks  *tier.Service
	Reader *remoteread.Reader
	Store  *objstore.Meter // nil if the broker has no bucket
}

// WatchTiering adds tiered storage. A broker without a bucket has only the series of its tiered topics.
func (r *Registry) WatchTiering(t Tiering) {
	r.watch("tiering", func(s *samples) {
		report := t.Report()
		s.addRows(tieredTopics(report.Replicas), r.cfg.HTTP.SeriesMax,
			remoteSize, remoteObjects, remoteLagBytes, remoteLagSegments, remoteLagSeconds, remoteBackfilling, remoteHeld, remoteFailing)
		if t.Store == nil {
			return
		}
		s.add(bucketFailing, oneIf(report.Problem != ""))
		for _, op := range t.Store.Stats() {
			s.add(bucketRequests, float64(op.Requests), op.Op.String())
			s.add(bucketErrors, float64(op.Errors), op.Op.String())
			s.add(bucketBytes, float64(op.Bytes), op.Op.String())
		}
		collectTierTasks(s, t.Tasks.Stats())
		collectRemoteReads(s, t.Reader.Stats())
	})
}

func collectTierTasks(s *samples, stats tier.Stats) {
	s.add(remoteCopiedBytes, float64(stats.CopiedBytes))
	s.add(remoteCopiedObjects, float64(stats.CopiedSegments))
	s.add(remoteCopyErrors, float64(stats.CopyErrors))
	s.add(remoteDeletedObjects, float64(stats.DeletedObjects))
	s.add(remoteDeleteErrors, float64(stats.DeleteErrors))
	s.add(remoteCompactions, float64(stats.Cleanings))
}

func collectRemoteReads(s *samples, stats remoteread.Stats) {
	s.add(remoteFetchedBytes, float64(stats.ReadBytes))
	s.add(remoteFetchErrors, float64(stats.Errors))
	s.add(remoteFetchesWaiting, float64(stats.Waiting))
	s.add(remoteDownloads, float64(stats.Downloads))
	s.add(remoteDownloadedBytes, float64(stats.DownloadedBytes))
	s.add(remoteCacheHits, float64(stats.Hits))
	s.add(remoteCacheMisses, float64(stats.Misses))
	s.add(remoteCacheSize, float64(stats.CachedBytes))
	s.add(remoteCacheCapacity, float64(stats.CapacityBytes))
}

// tieredTopic adds up the replicas of one topic.
type tieredTopic struct {
	bytes, objects, lagBytes, lagSegments, lagMs int64
	backfilling, held, failing                   float64
}

func (t *tieredTopic) add(r wire.TieredReplica) {
	t.failing += oneIf(r.Problem != "")
	if !r.Leader {
		return
	}
	t.bytes += r.RemoteBytes
	t.objects += r.RemoteObjects
	t.backfilling += oneIf(r.State == wire.TieringBackfilling)
	t.held += oneIf(r.Held)
	if r.State != wire.TieringPaused {
		t.lagBytes += r.WaitingBytes
		t.lagSegments += r.WaitingSegments
		t.lagMs = max(t.lagMs, r.WaitingAgeMs)
	}
}

func tieredTopics(replicas []wire.TieredReplica) (rows []row) {
	topics := make(map[string]tieredTopic)
	for _, r := range replicas {
		t := topics[r.Topic]
		t.add(r)
		topics[r.Topic] = t
	}
	for name, t := range topics {
		rows = append(rows, row{labels: []string{name}, values: []float64{
			float64(t.bytes), float64(t.objects), float64(t.lagBytes), float64(t.lagSegments), float64(t.lagMs) / 1000, t.backfilling, t.held, t.failing,
		}})
	}
	return rows
}
