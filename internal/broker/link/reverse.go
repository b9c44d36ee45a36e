package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/broker/link/groups"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A reversal makes topics of this cluster follow the cluster that had copied them. Each is first made
// read-only, then its records that the other side lacks are saved, and only then are they cut.
type reversal struct {
	*call
	pair *pair.Pair
}

// reversed is one topic of a reversal.
type reversed struct {
	source *pair.SourceTopic
	id     ids.TopicID
	report linkapi.ReversedTopic
}

func (c *call) reverse(ctx context.Context) error {
	p, err := c.openReversed(ctx)
	if err != nil {
		return err
	}
	defer p.Close()
	v := &reversal{call: c, pair: p}
	topics, err := v.choose(ctx)
	if err != nil {
		return err
	}
	if !c.cmd.DryRun {
		if err := v.fence(ctx, topics); err != nil {
			return err
		}
	}
	var failed error
	for _, t := range topics {
		if t.report.Problem == "" {
			if err := v.reverseTopic(ctx, t); err != nil {
				t.report.Problem = causeOf(err)
			}
		}
		if t.report.Problem != "" && failed == nil {
			failed = refused("not every topic follows: topic %s: %s", t.report.Name, t.report.Problem)
		}
		c.outcome.Reversed = append(c.outcome.Reversed, t.report)
	}
	v.noteOwnTopics(ctx)
	if r, err := c.runner(p.Name); err == nil && !c.cmd.DryRun {
		v.noteHeld(ctx, r)
	}
	return failed
}

// choose returns the topics that the source has copied from here, with a Problem if one cannot follow.
func (v *reversal) choose(ctx context.Context) ([]*reversed, error) {
	sources, err := formerCopies(ctx, v.pair)
	if err != nil {
		return nil, err
	}
	img := v.cfg.Image()
	var all []*reversed
	for _, source := range sources {
		if t, ok := img.TopicByID(source.Lineage.SourceID); ok {
			all = append(all, &reversed{source: source, id: t.ID, report: linkapi.ReversedTopic{Name: t.Name, Problem: v.whyNot(source, t)}})
		}
	}
	if len(all) == 0 {
		return nil, refused("no topic of the source was copied from a topic that this cluster has; "+
			"if this cluster has taken over and is to stay in use, run the command against the former source; if it is new or rebuilt, use moldau link create; %s", startOver)
	}
	if all, err = choose(all, func(t *reversed) string { return t.report.Name }, v.cmd.Topics); err != nil {
		return nil, err
	}
	for _, t := range all {
		if v.leavesOut(t, img) {
			v.noteSavedBefore(t.report.Name, img)
		}
	}
	all = slices.DeleteFunc(all, func(t *reversed) bool { return v.leavesOut(t, img) })
	if len(all) == 0 {
		v.note("No topic is left to reverse. Each follows already, or the source has not promoted or failed it over.")
	}
	return all, v.checkGroups(ctx, all)
}

// leavesOut reports whether a topic follows already or, unless the command names it, is still being copied from here.
func (v *reversal) leavesOut(t *reversed, img *metadata.Image) bool {
	own, _ := img.TopicByID(t.id)
	follows := own.Link.ReadOnly() && own.Link.SourceID == t.source.ID && !copiedLast(t.source, own)
	return follows || !t.source.Lineage.Ended && len(v.cmd.Topics) == 0
}

func (v *reversal) whyNot(source *pair.SourceTopic, t *metadata.Topic) string {
	switch {
	case !source.Lineage.Ended:
		return "the source still copies it from here; promote or fail it over there first"
	case !copiedLast(source, t):
		return "it took over after the source's topic had; to keep its records, run the command against the other cluster; " + startOver
	case t.Link.ReadOnly() && t.Link.Link != v.pair.Name:
		return fmt.Sprintf("link %q copies it from another cluster", t.Link.Link)
	case len(t.Partitions) > len(source.Partitions):
		return fmt.Sprintf("it has %d partitions, and the source's topic only %d; add partitions there first", len(t.Partitions), len(source.Partitions))
	}
	return deletesByFollowing(&v.pair.Spec, source, configsOf(v.cfg.Schema, v.cfg.Image(), t.Name))
}

// checkGroups keeps consumers from reading on past a cut, at offsets that then mean other records.
func (v *reversal) checkGroups(ctx context.Context, topics []*reversed) error {
	var names []string
	for _, t := range topics {
		names = append(names, t.report.Name)
	}
	active, err := groups.Active(ctx, v.pair, names)
	if err != nil {
		return fmt.Errorf("listing this cluster's groups: %w", err)
	}
	for _, t := range topics {
		if readers := active[t.report.Name]; len(readers) > 0 {
			t.report.Problem = cmp.Or(t.report.Problem, fmt.Sprintf("group %q still reads it here; stop its members, or move them to the source", readers[0]))
		}
	}
	return nil
}

// fence commits the link, and makes the topics without a Problem read-only.
func (v *reversal) fence(ctx context.Context, topics []*reversed) error {
	sources := make(map[ids.TopicID]*pair.SourceTopic)
	for _, t := range topics {
		if t.report.Problem == "" {
			sources[t.id] = t.source
		}
	}
	if len(sources) == 0 {
		return nil
	}
	err := v.changeLink(ctx, func(l *metadata.Link) {
		l.SourceCluster = v.pair.SourceCluster
		l.Paused = false
		l.Ended = false
		v.pair.Encode(l)
	})
	if err != nil {
		return err
	}
	return v.cfg.Update(ctx, slices.Collect(maps.Keys(sources)), func(t *metadata.Topic, next *metadata.LinkedTopic) bool {
		next.Link = v.pair.Name
		next.State = metadata.LinkReversing
		next.SourceCluster = v.pair.SourceCluster
		next.SourceName = sources[t.ID].Name
		next.SourceID = sources[t.ID].ID
		next.Origins = origins(v.pair, sources[t.ID])
		next.TombstoneMs = -1
		return t.Link == nil || t.Link.State != metadata.LinkReversing
	})
}

// errUncuttable marks a topic that has been saved, but can follow only as a new copy.
var errUncuttable = errors.New("delete the topic here, and the link copies it anew")

func (v *reversal) reverseTopic(ctx context.Context, t *reversed) error {
	s, err := v.settle(ctx, t.id)
	if err != nil {
		return err
	}
	cuts, err := v.findCuts(ctx, t.source, s)
	if err == nil {
		err = v.save(ctx, t, s.topic, cuts)
	}
	if err != nil {
		return err
	}
	v.noteTrimmed(t.report.Name, cuts)
	err = s.checkCuttable(cuts)
	if err == nil {
		err = v.checkReopened(ctx, t, s, cuts)
	}
	if err == nil && !v.cmd.DryRun {
		err = v.cut(ctx, t, cuts)
	}
	if errors.Is(err, errUncuttable) && !v.cmd.DryRun {
		return errors.Join(err, v.cfg.Update(ctx, []ids.TopicID{t.id}, func(_ *metadata.Topic, next *metadata.LinkedTopic) bool {
			next.State = metadata.LinkStopped
			next.Cause = err.Error()
			return true
		}))
	}
	return err
}
