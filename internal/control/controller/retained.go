package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// Beyond these bounds, the oldest retained topics are erased before their time.
const (
	retainedTopicsMax     = 10_000
	retainedPartitionsMax = 50_000
)

// retainedMsMax is a century, which keeps the end of a retention printable.
const retainedMsMax = 100 * 365 * 24 * 3600 * 1000

// checkDeletedRetention rejects a value that would not keep deleted topics. set is everything that would be set for res.
func (c *Core) checkDeletedRetention(res metadata.ConfigResource, set map[string]string) *Refusal {
	switch _, has := set[undelete.RetentionConfig]; {
	case has && res != allBrokers:
		return refuse(kerr.InvalidConfig, "%s cannot be set per broker; set it cluster-wide", undelete.RetentionConfig)
	case has && !c.pending.HasTiering():
		return refuse(kerr.InvalidConfig, "%s needs %s %d; upgrade every node and run moldau cluster upgrade",
			undelete.RetentionConfig, metadata.VersionFeature, metadata.TieringVersion)
	}
	return nil
}

// checkDeletable rejects a deletion that would erase a topic although the controller's file says to keep it.
func (c *Core) checkDeletable() *Refusal {
	if c.pending.HasTiering() || c.schema.DeletedRetentionMs(c.pending.Config(allBrokers)) == 0 {
		return nil
	}
	return refuse(kerr.PolicyViolation, "%s is set, but deleted topics can only be kept from %s %d; upgrade every node and run "+
		"moldau cluster upgrade, or erase the topic with moldau topic rm --purge", undelete.RetentionConfig, metadata.VersionFeature, metadata.TieringVersion)
}

// deleter returns the function that deletes a topic now, once checkDeletable has passed. Each deletion is later than
// all before it, whatever the clocks of earlier controllers said.
func (c *Core) deleter() func(ids.TopicID) (metadata.Record, undelete.Outcome) {
	keptMs := min(c.schema.DeletedRetentionMs(c.pending.Config(allBrokers)), retainedMsMax)
	nowMs := c.looked.UnixMilli()
	untilMs := nowMs + keptMs
	for t := range c.pending.RetainedSince(nowMs) {
		nowMs = max(nowMs, t.DeletedMs+1)
	}
	return func(id ids.TopicID) (metadata.Record, undelete.Outcome) {
		if keptMs == 0 {
			return &metadata.RemoveTopicRecord{TopicID: id}, undelete.Outcome{}
		}
		return &metadata.RetainTopicRecord{TopicID: id, DeletedMs: nowMs, UntilMs: untilMs}, undelete.Outcome{Until: time.UnixMilli(untilMs).UTC()}
	}
}

// ExpireRetained forgets the retained topics whose time is over, or else the oldest ones beyond the bounds.
func (c *Core) ExpireRetained(now time.Time) Decision {
	expired := Decision{Why: undelete.RetentionConfig + " has passed"}
	topics, partitions := 0, 0
	for t := range c.pending.RetainedTopics() {
		if t.UntilMs <= now.UnixMilli() && len(expired.Records) < recordsMax {
			expired.Records = append(expired.Records, &metadata.RemoveTopicRecord{TopicID: t.ID})
		}
		topics++
		partitions += len(t.Partitions)
	}
	excess := func() bool { return topics > retainedTopicsMax || partitions > retainedPartitionsMax }
	if len(expired.Records) > 0 || !excess() {
		return expired
	}
	evicted := Decision{Why: fmt.Sprintf("at most %d deleted topics with %d partitions are kept", retainedTopicsMax, retainedPartitionsMax)}
	byAge := func(a, b *metadata.RetainedTopic) int { return cmp.Compare(a.DeletedMs, b.DeletedMs) }
	for _, t := range slices.SortedFunc(c.pending.RetainedTopics(), byAge) {
		if !excess() || len(evicted.Records) == recordsMax {
			break
		}
		evicted.Records = append(evicted.Records, &metadata.RemoveTopicRecord{TopicID: t.ID})
		topics--
		partitions -= len(t.Partitions)
	}
	return evicted
}

// loseCopies adds the record that stops counting on a broker's copies of those partitions for which lost is true.
func loseCopies(recs []metadata.Record, t *metadata.RetainedTopic, node ids.NodeID, tailOnly bool, lost func(int32) bool) []metadata.Record {
	rec := &metadata.LostCopiesRecord{TopicID: t.ID, BrokerID: node, TailOnly: tailOnly}
	for i := range t.Partitions {
		if t.Partitions[i].Keeps(node) && lost(int32(i)) {
			rec.Partitions = append(rec.Partitions, int32(i))
		}
	}
	if len(rec.Partitions) == 0 {
		return recs
	}
	return append(recs, rec)
}

// retainedAfterRestart adds what the registration of a new process means for the retained topics.
func (c *Core) retainedAfterRestart(recs []metadata.Record, rec *metadata.RegisterBrokerRecord, report custody.Report) []metadata.Record {
	for t := range c.pending.RetainedTopics() {
		recs = loseCopies(recs, t, rec.BrokerID, false, func(p int32) bool { return report.Incomplete.Has(t.ID, p) })
		recs = loseCopies(recs, t, rec.BrokerID, true, func(p int32) bool { return !rec.CleanShutdown && report.Unretained.Has(t.ID, p) })
	}
	return recs
}

// copiesTold returns the records for the copies that a heartbeat reports as lost.
func (c *Core) copiesTold(b *metadata.Broker, req *kmsg.BrokerHeartbeatRequest) (recs []metadata.Record) {
	told, _ := custody.LostCopiesField.Get(&req.UnknownTags) // nil if it is not valid
	if told == nil {
		return nil
	}
	for _, lost := range *told {
		if t, ok := c.pending.RetainedTopic(lost.TopicID); ok && t.DeletedMs == lost.DeletedMs {
			set := custody.Set{t.ID: lost.Partitions}
			recs = loseCopies(recs, t, b.ID, false, func(p int32) bool { return set.Has(t.ID, p) })
		}
	}
	return recs
}

// RecordOutcome notes how a transaction ended, for a partition of a retained topic. It fails if the topic
// has come back, and the partition can take a marker.
func (c *RemoteClient) RecordOutcome(ctx context.Context, rec *metadata.TxnOutcomeRecord) error {
	return c.request(ctx, remoteRequest{}, rec)
}

// recordOutcome keeps only a producer's first outcome. Its later transactions cannot have written to the topic.
func (c *Core) recordOutcome(rec *metadata.TxnOutcomeRecord) (metadata.Record, *Refusal) {
	kept, ok := c.pending.KeptTopic(rec.TopicID)
	if !ok {
		return nil, nil
	}
	o := rec.Outcome
	if _, ended := kept.Outcome(o.Partition, o.Producer, o.LeaderEpoch); ended {
		return nil, nil
	}
	if int(o.Partition) >= len(kept.Partitions) || kept.Partitions[o.Partition].LeaderEpoch != o.LeaderEpoch {
		return nil, refuse(kerr.FencedLeaderEpoch, "topic %q has been undeleted", kept.Name)
	}
	return rec, nil
}
