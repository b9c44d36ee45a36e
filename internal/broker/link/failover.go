package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A failover makes topics writable without their source, each as soon as it can. It takes two steps, so that
// the ends of the copy are stored before the first marker is written after them.
type failover struct {
	*call
	topics   []ids.TopicID
	problems map[ids.TopicID]error
}

// failover needs no link: a topic that was undeleted may have outlived its own.
func (c *call) failover(ctx context.Context) error {
	r, missing := c.runner(c.cmd.Name)
	candidates := c.cfg.Image().LinkedTopics(c.cmd.Name)
	if missing != nil && !slices.ContainsFunc(slices.Collect(candidates), isReadOnly) {
		return missing
	}
	if r != nil && !c.cmd.DryRun {
		defer r.loops.hold()()
	}
	whole := r != nil && len(c.cmd.Topics) == 0 && !c.cmd.DryRun
	if whole { // first, so that no topic is added meanwhile
		if err := c.changeLink(ctx, func(l *metadata.Link) { l.Ended = true }); err != nil {
			return err
		}
	}
	topics, err := chooseTopics(c.cfg.Image().LinkedTopics(c.cmd.Name), c.cmd.Topics)
	if err != nil {
		return err
	}
	f := &failover{call: c, problems: make(map[ids.TopicID]error)}
	f.topics = idsOf(slices.DeleteFunc(topics, func(t *metadata.Topic) bool { return t.Link.State == metadata.LinkPromoted }))
	if r != nil {
		f.noteDeletions(r)
	}
	if c.cmd.DryRun {
		return f.preview(ctx)
	}
	err = c.poll(ctx, func() error { return f.advance(ctx) })
	if whole {
		c.endFollowers(ctx, r)
	} else {
		c.releaseFollowers(ctx, r, releaser.Release)
	}
	f.report(r)
	if err != nil {
		return refused("not every topic is writable yet: %s; run the command again when that is dealt with", causeOf(err))
	}
	return nil
}

// advance takes every topic as far as it can go now.
func (f *failover) advance(ctx context.Context) error {
	freezes := moveState(metadata.LinkFreezing,
		metadata.LinkCopying, metadata.LinkPaused, metadata.LinkStopped, metadata.LinkDraining, metadata.LinkPromoting)
	if err := f.cfg.Update(ctx, f.topics, freezes); err != nil {
		return err
	}
	clear(f.problems)
	err := f.step(ctx, []metadata.LinkState{metadata.LinkFreezing, metadata.LinkReversing}, func(next *metadata.LinkedTopic, leaders []*progress) error {
		if next.State == metadata.LinkReversing && anyOpen(leaders) {
			return errors.New("it waits for this cluster's own transactions to end")
		}
		next.State = metadata.LinkAborting
		recordEnds(next, leaders)
		return nil
	})
	return cmp.Or(err, f.step(ctx, []metadata.LinkState{metadata.LinkAborting}, func(next *metadata.LinkedTopic, leaders []*progress) error {
		if anyOpen(leaders) {
			return errors.New("its open transactions are not aborted yet")
		}
		next.State = metadata.LinkFailedOver
		for i, leader := range leaders {
			next.Partitions[i].Own = leader.End
		}
		return nil
	}))
}

func anyOpen(leaders []*progress) bool {
	return slices.ContainsFunc(leaders, func(p *progress) bool { return p.OpenTxns > 0 })
}

// step edits the topics that are in one of the states, and whose leaders have committed all they have. It
// returns the first cause for which one stays behind.
func (f *failover) step(ctx context.Context, states []metadata.LinkState, edit func(*metadata.LinkedTopic, []*progress) error) (first error) {
	var due []ids.TopicID
	for t := range topicsOf(f.cfg.Image(), f.topics) {
		if slices.Contains(states, t.Link.State) {
			due = append(due, t.ID)
		}
	}
	g := f.gather(ctx, f.send, inquiry{Topics: due, Abort: true})
	err := f.cfg.Update(ctx, due, func(t *metadata.Topic, next *metadata.LinkedTopic) bool {
		asked, ok := g.img.TopicByID(t.ID)
		if !ok || asked.Link.State != t.Link.State {
			return false
		}
		leaders, err := g.settled(asked)
		if err == nil {
			err = edit(next, leaders)
		}
		f.problems[t.ID] = err
		if err != nil && first == nil {
			first = fmt.Errorf("topic %s: %w", t.Name, err)
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	return first
}

func (f *failover) preview(ctx context.Context) error {
	g := f.gather(ctx, f.send, inquiry{Topics: f.topics})
	for t := range topicsOf(g.img, f.topics) {
		switch leaders, err := g.leaders(t); {
		case !t.Link.ReadOnly():
			f.outcome.Ended = append(f.outcome.Ended, endedTopic(t.Name, t.Link))
		case err != nil:
			f.outcome.Ended = append(f.outcome.Ended, linkapi.EndedTopic{Name: t.Name, Problem: causeOf(err)})
		default:
			f.outcome.Ended = append(f.outcome.Ended, previewEnds(t, leaders))
		}
	}
	f.noteLosses()
	return nil
}

// report says what became of each topic, and what may be missing. r may be nil.
func (f *failover) report(r *runner) {
	for t := range topicsOf(f.cfg.Image(), f.topics) {
		if t.Link.ReadOnly() {
			problem := "it was interrupted"
			if err := f.problems[t.ID]; err != nil {
				problem = causeOf(err)
			}
			f.outcome.Ended = append(f.outcome.Ended, linkapi.EndedTopic{Name: t.Name, Problem: problem})
			continue
		}
		f.outcome.Ended = append(f.outcome.Ended, endedTopic(t.Name, t.Link))
		f.cfg.Logger.Warn("a linked topic has failed over, and may lack records of its source", "link", f.cmd.Name, "topic", t.Name)
		if slices.ContainsFunc(t.Link.Partitions, func(p metadata.LinkedPartition) bool { return p.Checked < p.Doubted }) {
			f.note("Topic %s may have keys that the source has deleted: it purged tombstones while the link was behind.", t.Name)
		}
		if t.Link.TombstoneMs >= 0 && slices.ContainsFunc(t.Link.Partitions, func(p metadata.LinkedPartition) bool { return p.StableEnd < p.SourceEnd }) {
			f.note("Topic %s is compacted and was behind. A key whose latest record is missing may have no earlier one here either.", t.Name)
		}
	}
	f.noteLosses()
	if r == nil || len(f.cmd.Topics) > 0 {
		return
	}
	for _, follower := range r.followers {
		for _, text := range notFollowing(follower.what, linkapi.Following{Held: follower.status().Held}) {
			f.note("Before the failover, %s.", text)
		}
	}
	for _, t := range r.surveyed().skipped {
		if !t.Loop {
			f.note("Topic %s was not copied at all: %s.", t.SourceName, t.Cause)
		}
	}
}

func (f *failover) noteDeletions(r *runner) {
	deletions := r.surveyed().deletions
	for t := range topicsOf(f.cfg.Image(), f.topics) {
		if how := deletions[t.Name]; how != "" {
			f.note("Topic %s: %s.", t.Name, how)
		}
	}
}

func (f *failover) noteLosses() {
	aborted := false
	for _, t := range f.outcome.Ended {
		aborted = aborted || slices.ContainsFunc(t.Partitions, func(p linkapi.EndedPartition) bool { return p.Aborted > 0 })
	}
	f.note("Whatever the source has from each partition's end on is missing here, as are its latest topics, offsets, ACLs and schemas.")
	if aborted {
		f.note("The source may have committed transactions that are aborted here, and other partitions here may show them as committed.")
	}
}
