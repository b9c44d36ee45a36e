package controller

import (
	"context"
	"log/slog"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/security/auth/scram"
)

// partitionLinesMax is how many partitions of one decision the log names above level DEBUG, beside
// those that may have lost records. A line for each takes longer than the decision.
const partitionLinesMax = 1000

// partitionLog writes the lines about the partitions of one decision.
type partitionLog struct {
	logger     *slog.Logger
	lines      int // that were meant to be above DEBUG
	leaderless int
}

// levelFor returns the level of the next line.
func (l *partitionLog) levelFor(wanted slog.Level) slog.Level {
	if wanted > slog.LevelDebug {
		l.lines++
	}
	if l.lines > partitionLinesMax {
		return slog.LevelDebug
	}
	return wanted
}

func (l *partitionLog) summarize(why string) {
	if l.lines <= partitionLinesMax {
		return
	}
	level := slog.LevelInfo
	if l.leaderless > 0 {
		level = slog.LevelWarn
	}
	l.logger.Log(context.Background(), level, "more partitions changed, which only level DEBUG names",
		"changed", l.lines, "named", partitionLinesMax, "without_leader", l.leaderless, "why", why)
}

// explain writes one line for every fence, election and change of in-sync replicas that
// recs make of the image before, with the reason.
func explain(logger *slog.Logger, before *metadata.Image, recs []metadata.Record, why string) {
	partitions := &partitionLog{logger: logger}
	defer partitions.summarize(why)
	for _, rec := range recs {
		switch rec := rec.(type) {
		case *metadata.RegisterBrokerRecord:
			logger.Info("broker registered", "broker", int32(rec.BrokerID), "incarnation", rec.IncarnationID.String(), "fenced", rec.Fenced, "clean", rec.CleanShutdown)
		case *metadata.BrokerChangeRecord:
			explainBroker(logger, rec, why)
		case *metadata.ScramRecord:
			logger.Info("SCRAM credential changed", "user", rec.User, "mechanism", scram.Mechanism(rec.Mechanism).String(), "deleted", rec.Credential == nil, "why", why)
		case *metadata.TokenRecord:
			logger.Info("delegation token stored", "token", rec.ID, "owner", rec.Owner.String(), "expires", rec.Expiry(), "why", why)
		case *metadata.RemoveTokensRecord:
			logger.Info("delegation tokens removed", "count", len(rec.IDs), "first", firstOrZero(rec.IDs), "why", why)
		case *metadata.BalancerRecord:
			logger.Info("balancer state changed", "joined", rec.Joined, "draining", rec.Draining, "why", why)
		case *metadata.MaintenanceRecord:
			logger.Info("the nodes in maintenance mode changed", "by_operator", rec.ByOperator, "by_roll", rec.ByRoll, "why", why)
		case *metadata.ProducerIdsRecord:
			if rec.BrokerID == ids.NoNode {
				logger.Warn("skipping producer ids that the metadata does not know to be in use", "next", int64(rec.NextProducerID), "why", why)
			}
		case *metadata.RemoveTopicRecord:
			if t, ok := before.RetainedTopic(rec.TopicID); ok {
				logger.Info("a deleted topic is erased, and can no longer be undeleted", "topic", t.Name, "topic_id", t.ID.String(), "why", why)
			}
		case *metadata.UndeleteTopicRecord:
			if t, ok := before.RetainedTopic(rec.TopicID); ok {
				logger.Info("topic undeleted", "topic", t.Name, "topic_id", t.ID.String(), "lost_partitions", before.LostPartitions(t), "why", why)
			}
		case *metadata.PartitionChangeRecord:
			if t, ok := before.TopicByID(rec.TopicID); ok && !explainMove(logger, t, rec, why) {
				partitions.explain(t, rec, why)
			}
		}
	}
}

func explainBroker(logger *slog.Logger, rec *metadata.BrokerChangeRecord, why string) {
	what := "broker is unfenced"
	switch {
	case rec.OfflineDirs != nil || rec.FullDirs != nil:
		logger.Warn("broker log directories changed", "broker", int32(rec.BrokerID), "offline", rec.OfflineDirs, "full", rec.FullDirs, "why", why)
		return
	case rec.Fenced:
		what = "broker is fenced"
	case rec.InControlledShutdown:
		what = "broker is in controlled shutdown"
	}
	logger.Info(what, "broker", int32(rec.BrokerID), "epoch", rec.BrokerEpoch, "why", why)
}

// explainMove logs rec and returns true, if rec changes the move of a partition.
func explainMove(logger *slog.Logger, t *metadata.Topic, rec *metadata.PartitionChangeRecord, why string) bool {
	if rec.Placement == nil {
		return false
	}
	p := t.Partitions[rec.PartitionID]
	attrs := []any{"topic", t.Name, "partition", rec.PartitionID, "from", originalOf(p), "why", why}
	switch {
	case rec.Placement.Move != nil && rec.Placement.Move.Started:
		logger.Info("reassignment started", append(attrs, "to", rec.Placement.Move.Target)...)
	case rec.Placement.Move != nil:
		logger.Debug("reassignment queued", append(attrs, "to", rec.Placement.Move.Target)...)
	case rec.Replicas == nil && !p.Moving():
		logger.Debug("partition stays where it is", attrs...)
	case rec.Replicas == nil:
		logger.Info("reassignment ended", append(attrs, "replicas", p.Replicas)...)
	default:
		logger.Info("reassignment ended", append(attrs, "replicas", rec.Replicas)...)
	}
	return true
}

// onlyCopy reports whether no replica of p can have more than the one on node: it is the only one,
// apart from those that a move is adding, and was the last to be in sync.
func onlyCopy(p *metadata.Partition, node ids.NodeID) bool {
	alone := []ids.NodeID{node}
	return len(p.Replicas) == 1 || slices.Equal(originalOf(p), alone) && slices.Equal(p.LastKnownELR, alone)
}

func (l *partitionLog) explain(t *metadata.Topic, rec *metadata.PartitionChangeRecord, why string) {
	p := t.Partitions[rec.PartitionID]
	isr, elr := p.ISR, p.ELR
	if rec.ISR != nil {
		isr = rec.ISR
	}
	if rec.ELR != nil {
		elr = rec.ELR
	}
	level, what := slog.LevelInfo, "in-sync replicas changed"
	lossy := false
	switch {
	case rec.Replicas != nil:
		level, what = slog.LevelDebug, "replicas changed"
	case rec.Directories != nil && rec.Leader == metadata.NoLeaderChange && rec.ISR == nil:
		level, what = slog.LevelDebug, "replica assigned to a directory"
	case rec.Leader == p.Leader && rec.ISR == nil:
		level, what = slog.LevelDebug, "leader epoch bumped"
	case rec.Leader == ids.NoNode:
		level, what = slog.LevelWarn, "partition has no leader"
		l.leaderless++
	case rec.Leader != metadata.NoLeaderChange && !onlyCopy(p, rec.Leader) && !slices.Contains(p.ISR, rec.Leader) && !slices.Contains(p.ELR, rec.Leader):
		level, what = slog.LevelWarn, "leader was not in sync: records may be lost"
		lossy = true
	case rec.Leader != metadata.NoLeaderChange:
		what = "leader is elected"
	}
	if !lossy {
		level = l.levelFor(level)
	}
	if !l.logger.Enabled(context.Background(), level) {
		return
	}
	leader, epoch := p.Leader, p.LeaderEpoch
	if rec.Leader != metadata.NoLeaderChange {
		leader, epoch = rec.Leader, epoch+1
	}
	l.logger.Log(context.Background(), level, what, "topic", t.Name, "partition", rec.PartitionID, "leader", int32(leader), "before", int32(p.Leader),
		"epoch", int32(epoch), "isr", isr, "elr", elr, "why", why)
}
