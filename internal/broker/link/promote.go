package link

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A promotion makes topics writable, all or none, once they have all that their source has.
type promotion struct {
	*call
	link   *runner
	topics []ids.TopicID
	// fatal is an obstacle that waiting does not remove.
	fatal error
}

func (c *call) promote(ctx context.Context) error {
	r, _, err := c.chosen()
	if err != nil {
		return err
	}
	p := &promotion{call: c, link: r}
	if err := p.choose(ctx); err != nil {
		return err
	}
	if c.cmd.DryRun {
		return p.failure(p.preview(ctx))
	}
	defer p.takeBack()
	err = c.poll(ctx, func() error {
		if err := p.attempt(ctx); p.fatal == nil {
			return err
		}
		return nil
	})
	if p.fatal != nil {
		err = p.fatal
	}
	return p.failure(err)
}

func (p *promotion) failure(err error) error {
	if err == nil {
		return nil
	}
	return refused("nothing is promoted: %s", causeOf(err))
}

// choose sets the topics, with those that are new on the source.
func (p *promotion) choose(ctx context.Context) error {
	r := p.link
	if r.state() == linkapi.LinkPaused {
		return refused("link %q is paused; resume it first", r.Name)
	}
	if r.state() == linkapi.LinkActive && !p.cmd.DryRun {
		release := r.loops.hold()
		_, err := p.survey(ctx)
		release()
		if err != nil {
			return refused("nothing is promoted: %v; if the source is gone for good, use moldau link failover", err)
		}
	}
	topics, err := chooseTopics(r.Topics(), p.cmd.Topics)
	p.topics = idsOf(slices.DeleteFunc(topics, func(t *metadata.Topic) bool { return !isReadOnly(t) }))
	return err
}

// takeBack lets the topics that were not promoted go on as before.
func (p *promotion) takeBack() {
	ctx, cancel := p.lasting()
	defer cancel()
	if err := p.link.Update(ctx, p.topics, moveState(metadata.LinkCopying, metadata.LinkDraining, metadata.LinkPromoting)); err != nil {
		p.note("The topics could not be returned to copying (%v); run moldau link resume.", err)
	}
}

func (p *promotion) attempt(ctx context.Context) error {
	r := p.link
	if err := r.Update(ctx, p.topics, moveState(metadata.LinkDraining, metadata.LinkCopying, metadata.LinkPromoting)); err != nil {
		return err
	}
	if _, err := p.ready(ctx); err != nil {
		return err
	}
	defer r.loops.hold()()
	if err := p.syncRest(ctx); err != nil {
		return err
	}
	// From here on no leader appends, so what it reports is final.
	if err := r.Update(ctx, p.topics, moveState(metadata.LinkPromoting, metadata.LinkDraining)); err != nil {
		return err
	}
	ends, err := p.ready(ctx)
	if err != nil {
		return err
	}
	err = r.Update(ctx, p.topics, func(t *metadata.Topic, next *metadata.LinkedTopic) bool {
		if next.State != metadata.LinkPromoting || len(ends[t.ID]) != len(next.Partitions) {
			return false
		}
		next.State = metadata.LinkPromoted
		recordEnds(next, ends[t.ID])
		return true
	})
	if err != nil {
		return err
	}
	return p.finish(ctx)
}

func (p *promotion) finish(ctx context.Context) error {
	r := p.link
	p.outcome.Ended = nil
	for t := range topicsOf(r.Image(), p.topics) {
		if t.Link.ReadOnly() {
			return fmt.Errorf("topic %s has changed meanwhile", t.Name)
		}
		p.outcome.Ended = append(p.outcome.Ended, endedTopic(t.Name, t.Link))
		r.Logger.Info("a linked topic was promoted", "topic", t.Name)
	}
	if len(p.cmd.Topics) > 0 {
		p.releaseFollowers(ctx, r, releaser.Release)
		return nil
	}
	if err := p.changeLink(ctx, func(l *metadata.Link) { l.Ended = true }); err != nil {
		p.note("The topics are promoted, but the link still follows new topics, ACLs and schemas (%v); run the command again.", err)
		return nil
	}
	p.endFollowers(ctx, r)
	return nil
}

// syncRest brings all but the records up to date. The loops must be held.
func (p *promotion) syncRest(ctx context.Context) error {
	r := p.link
	p.outcome.Notes = nil
	if r.state() != linkapi.LinkActive {
		return nil
	}
	s, err := p.survey(ctx)
	if err != nil {
		return err
	}
	if len(p.cmd.Topics) == 0 {
		if err := p.addNewTopics(); err != nil {
			return err
		}
	}
	for t := range topicsOf(r.Image(), p.topics) {
		if problem := s.problems[t.Name]; problem != "" {
			return fmt.Errorf("topic %s: %s", t.Name, problem)
		}
	}
	if ctx, err = r.Current(ctx); err != nil { // a stale broker shows revoked ACLs
		return err
	}
	return p.checkRest(s, func(f *following) linkapi.Following { return f.sync(ctx, r.Pair) })
}

// survey asks a broker that is current, because a stale one hides new topics and partitions. The loops must be held.
func (p *promotion) survey(ctx context.Context) (survey, error) {
	ctx, err := p.link.Current(ctx)
	if err != nil {
		return survey{}, err
	}
	s := p.link.survey(ctx)
	if s.problem != "" {
		return survey{}, errors.New(s.problem)
	}
	return s, nil
}

// preview checks the topics now, and the rest as of its last round.
func (p *promotion) preview(ctx context.Context) error {
	if _, err := p.ready(ctx); err != nil || p.link.state() != linkapi.LinkActive {
		return err
	}
	return p.checkRest(p.link.surveyed(), func(f *following) linkapi.Following { return *f.status() })
}

// checkRest fails if something that the link selects does not follow, unless the command forces it.
func (p *promotion) checkRest(s survey, round func(*following) linkapi.Following) error {
	var missing []string
	for _, t := range s.skipped {
		if !t.Loop && len(p.cmd.Topics) == 0 {
			missing = append(missing, fmt.Sprintf("topic %s is not copied: %s", t.SourceName, t.Cause))
		}
	}
	for t := range topicsOf(p.link.Image(), p.topics) {
		if how := s.deletions[t.Name]; how != "" {
			missing = append(missing, fmt.Sprintf("topic %s: %s", t.Name, how))
		}
	}
	for _, f := range p.link.followers {
		missing = append(missing, notFollowing(f.what, round(f))...)
	}
	if len(missing) > 0 && !p.cmd.Force {
		p.fatal = fmt.Errorf("%s; deal with that, or promote with --force", strings.Join(missing[:min(len(missing), obstaclesShown)], "; "))
		return p.fatal
	}
	for _, text := range missing {
		p.note("The promotion is forced although %s.", text)
	}
	return nil
}

func (p *promotion) addNewTopics() error {
	all := idsOf(slices.DeleteFunc(slices.Collect(p.link.Topics()), func(t *metadata.Topic) bool { return !isReadOnly(t) }))
	if slices.Equal(all, p.topics) {
		return nil
	}
	p.topics = all
	return errors.New("the source has new topics")
}

func notFollowing(what string, f linkapi.Following) (missing []string) {
	if f.Problem != "" {
		return []string{fmt.Sprintf("the %s are not up to date: %s", what, f.Problem)}
	}
	for _, held := range f.Held {
		if !held.Expected {
			missing = append(missing, fmt.Sprintf("%s does not follow: %s", held.Name, held.Cause))
		}
	}
	return missing
}

// obstaclesShown is how many causes one error names.
const obstaclesShown = 5

// ready returns the leaders' progress if nothing stands in the way, and reports on every topic.
func (p *promotion) ready(ctx context.Context) (map[ids.TopicID][]*progress, error) {
	g := p.gather(ctx, p.send, inquiry{Topics: p.topics})
	sourceEnds, err := p.link.CurrentEnds(ctx, sourcePartitions(topicsOf(g.img, p.topics)))
	if err != nil {
		return nil, fmt.Errorf("%w; if the source is gone for good, use moldau link failover", err)
	}
	ends := make(map[ids.TopicID][]*progress)
	var first error
	p.outcome.Ended = nil
	for t := range topicsOf(g.img, p.topics) {
		leaders, err := p.readyTopic(t, g, sourceEnds)
		if err != nil {
			p.outcome.Ended = append(p.outcome.Ended, linkapi.EndedTopic{Name: t.Name, Problem: causeOf(err)})
			if first == nil {
				first = fmt.Errorf("topic %s: %w", t.Name, err)
			}
			continue
		}
		ends[t.ID] = leaders
		if p.cmd.DryRun {
			p.outcome.Ended = append(p.outcome.Ended, previewEnds(t, leaders))
		}
	}
	return ends, first
}

func (p *promotion) readyTopic(t *metadata.Topic, g *gathered, sourceEnds map[ids.TopicPartition]pair.Listed) ([]*progress, error) {
	if state := t.Link.State; !state.Copies() && state != metadata.LinkPromoting {
		err := fmt.Errorf("it is %s; moldau link status says what to do, and --topics promotes the others", topicStates[state])
		p.fatal = fmt.Errorf("topic %s: %w", t.Name, err)
		return nil, err
	}
	leaders, err := g.settled(t)
	if err != nil {
		return nil, err
	}
	for i, leader := range leaders {
		if err := leader.drained(sourceEnds[sourcePartition(t, i)], t.Link.Partition(int32(i)), p.cmd.QuietMs); err != nil {
			return nil, fmt.Errorf("partition %d %w", i, err)
		}
	}
	return leaders, nil
}

// drained returns what keeps a partition from being promoted, as the rest of a sentence about it.
func (p *progress) drained(sourceEnd pair.Listed, stored metadata.LinkedPartition, quietMs int64) error {
	switch {
	case p.Source.Problem != "":
		return fmt.Errorf("is not being copied: %s", p.Source.Problem)
	case sourceEnd.Err != nil:
		return fmt.Errorf("has no end offset on the source: %w", sourceEnd.Err)
	case !p.Source.Verified:
		return errors.New("has not been compared with the source's log yet")
	case p.Source.QuietMs < quietMs:
		return fmt.Errorf("was quiet on the source for only %v of %v; move or stop its producers",
			time.Duration(p.Source.QuietMs)*time.Millisecond, time.Duration(quietMs)*time.Millisecond)
	case sourceEnd.Offset != p.End:
		return fmt.Errorf("ends at offset %d here, and at %d on the source", p.End, sourceEnd.Offset)
	case p.OpenTxns > 0:
		return fmt.Errorf("has a transaction open since offset %d; end it on the source", p.StableEnd)
	case stored.Checked < stored.Doubted:
		return errors.New("is being checked for deletions that the source purged before they were copied")
	}
	return nil
}
