package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/broker/link/diverge"
	"github.com/moldau/moldau/internal/broker/link/groups"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// still is a topic that is not written to any more.
type still struct {
	img     *metadata.Image
	topic   *metadata.Topic
	leaders []*progress
	// cleaned is, by partition, the highest progress.Cleaned of the replicas that may lead.
	cleaned []ids.Offset
}

// settle waits until a topic's transactions have ended and all that it has is committed. A dry run does not wait.
func (v *reversal) settle(ctx context.Context, id ids.TopicID) (s still, err error) {
	err = v.poll(ctx, func() (err error) {
		g := v.gather(ctx, v.send, inquiry{Topics: []ids.TopicID{id}, Followers: true})
		t, ok := g.img.TopicByID(id)
		if !ok {
			return errors.New("it was deleted")
		}
		s = still{img: g.img, topic: t}
		if v.cmd.DryRun {
			s.leaders, err = g.leaders(t)
		} else if s.leaders, err = g.settled(t); err == nil && anyOpen(s.leaders) {
			err = errors.New("it has a transaction open, which ends with its timeout; run the command again then")
		}
		if err != nil {
			return err
		}
		s.cleaned = make([]ids.Offset, len(t.Partitions))
		return g.eachElectable(t, func(p *progress) { s.cleaned[p.Partition] = max(s.cleaned[p.Partition], p.Cleaned) })
	})
	return s, err
}

// eachElectable visits the replicas of t that may lead, and fails unless all have responded.
func (g *gathered) eachElectable(t *metadata.Topic, visit func(*progress)) error {
	for i, p := range t.Partitions {
		for _, node := range slices.Concat(p.ISR, p.ELR) {
			replica, err := g.replica(t, i, node)
			if err != nil {
				return err
			}
			visit(replica)
		}
	}
	return nil
}

// findCuts returns, by partition, what the source lacks.
func (v *reversal) findCuts(ctx context.Context, source *pair.SourceTopic, s still) ([]diverge.Cut, error) {
	var partitions []ids.TopicPartition
	for i := range s.leaders {
		partitions = append(partitions, ids.TopicPartition{Topic: source.Name, Partition: int32(i)})
	}
	starts := pair.ListOffsets(ctx, v.pair.Source, partitions, pair.Start)
	ends := pair.ListOffsets(ctx, v.pair.Source, partitions, pair.End)
	cuts := make([]diverge.Cut, len(partitions))
	return cuts, inParallel(len(cuts), func(i int) (err error) {
		start, end, leader := starts[partitions[i]], ends[partitions[i]], s.leaders[i]
		if err := cmp.Or(start.Err, end.Err); err != nil {
			return fmt.Errorf("partition %d on the source: %w", i, err)
		}
		c := &cuts[i]
		c.Log = diverge.Log{Client: v.pair.Target, Topic: s.topic.Name, TopicID: s.topic.ID, Partition: int32(i), Start: leader.Start}
		c.End = leader.StableEnd // the end, unless this is a dry run
		if l := source.Lineage; i < min(len(l.Ends), len(l.StableEnds)) {
			c.Copied = ids.Offset(l.Ends[i])
			c.Unstable = ids.Offset(l.StableEnds[i])
		}
		c.TheirEnd = end.Offset
		c.Theirs = diverge.Log{Client: v.pair.Source, Topic: source.Name, TopicID: source.ID, Partition: int32(i), Start: start.Offset}
		c.Diverges, err = diverge.Find(ctx, c.Log, c.Theirs, min(c.Copied, leader.Committed, end.Offset))
		return err
	})
}

// checkCuttable returns an error that wraps errUncuttable if a cut would not leave what the source has.
func (s still) checkCuttable(cuts []diverge.Cut) error {
	for i, c := range cuts {
		why := ""
		switch {
		case c.Diverges >= s.leaders[i].End:
		case c.Diverges < c.Start:
			why = "its records up to there have been deleted"
		default:
			why = s.whyFinal(i, c.Diverges)
		}
		if why != "" {
			return uncuttable(c, why)
		}
	}
	return nil
}

// whyFinal returns why the records of a partition from an offset on can be neither removed nor aborted, or "".
func (s still) whyFinal(partition int, from ids.Offset) string {
	remote, tiered := s.img.RemoteLog(s.topic.ID, int32(partition))
	switch {
	case from < s.cleaned[partition]:
		return "compaction has already removed earlier records in favor of ones that the source lacks"
	case tiered && !remote.Detached && from < remote.End:
		return "records that the source lacks, or the outcomes of their transactions, are already in the bucket"
	}
	return ""
}

func uncuttable(c diverge.Cut, why string) error {
	return fmt.Errorf("partition %d cannot be cut at offset %d, because %s; what the source lacks is saved, so %w", c.Partition, c.Diverges, why, errUncuttable)
}

// checkReopened is checkCuttable for the transactions whose markers are cut. Nothing may have relied on their
// outcomes here, and the source must have markers of its own for them. It lacks those whose records were compacted
// away on the replica that it was copying.
func (v *reversal) checkReopened(ctx context.Context, t *reversed, s still, cuts []diverge.Cut) error {
	reopening, err := v.findReopening(ctx, t.id, cuts)
	if err != nil {
		return err
	}
	return inParallel(len(cuts), func(i int) error {
		c := cuts[i]
		var producers []ids.ProducerID
		for _, replica := range reopening[i] {
			if why := s.whyFinal(i, replica.ReopenedFrom); why != "" {
				return uncuttable(c, why)
			}
			producers = append(producers, replica.Reopened...)
		}
		if len(producers) == 0 || tombstoneMs(t.source) < 0 { // only compaction makes replicas differ
			return nil
		}
		ended, err := c.Theirs.Ends(ctx, producers, c.Diverges, c.Copied, c.TheirEnd)
		if err == nil && !ended {
			err = uncuttable(c, "a transaction would stay open, which compaction has kept from the source")
		}
		return err
	})
}

// findReopening returns, by partition, the replicas that may lead and in which the cut would reopen a transaction.
func (v *reversal) findReopening(ctx context.Context, topic ids.TopicID, cuts []diverge.Cut) (reopening [][]*progress, err error) {
	err = v.poll(ctx, func() (err error) {
		g := v.gather(ctx, v.send, inquiry{Topics: []ids.TopicID{topic}, Followers: true, Cuts: offsetsOf(cuts)})
		t, ok := g.img.TopicByID(topic)
		if !ok {
			return errors.New("it was deleted")
		}
		reopening = make([][]*progress, len(t.Partitions))
		return g.eachElectable(t, func(p *progress) {
			if len(p.Reopened) > 0 {
				reopening[p.Partition] = append(reopening[p.Partition], p)
			}
		})
	})
	return reopening, err
}

func offsetsOf(cuts []diverge.Cut) (offsets []ids.Offset) {
	for _, c := range cuts {
		offsets = append(offsets, c.Diverges)
	}
	return offsets
}

// cut has every replica remove what was saved, and lets the copy begin.
func (v *reversal) cut(ctx context.Context, t *reversed, cuts []diverge.Cut) error {
	r, err := v.runner(v.pair.Name)
	if err != nil {
		return err
	}
	defer r.loops.hold()()
	if err := groups.Rewind(ctx, v.pair, t.report.Name, offsetsOf(cuts)); err != nil {
		return fmt.Errorf("lowering the offsets of this cluster's groups: %w", err)
	}
	configs := newTranslator(&v.pair.Spec, v.cfg.Schema)
	err = v.cfg.Update(ctx, []ids.TopicID{t.id}, func(topic *metadata.Topic, next *metadata.LinkedTopic) bool {
		next.State = metadata.LinkCopying
		next.Turn = turnAfter(t.source)
		next.TombstoneMs = tombstoneMs(t.source)
		next.OwnRetention = v.pair.Spec.OwnRetention
		// As if the link had set them, so that the source's removals follow too.
		next.Configs = maps.Clone(v.cfg.Image().Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic.Name}))
		maps.DeleteFunc(next.Configs, func(name, _ string) bool { return !configs.follows(name) })
		for i, c := range cuts {
			next.Partitions[i] = metadata.LinkedPartition{Cut: c.Diverges, CutEpoch: metadata.NextCutEpoch}
			if next.TombstoneMs >= 0 && c.Diverges < c.End {
				// Either side may have got its log from a replica that had compacted beyond the cut, and is gone.
				next.Partitions[i].Doubted = c.Diverges
			}
		}
		return topic.Link.State == metadata.LinkReversing
	})
	if err == nil {
		r.Logger.Warn("a topic now follows the cluster that had copied it", "topic", t.report.Name, "saved", t.report.Saved, "savedTopic", t.report.SavedTopic)
	}
	return err
}
