package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
)

// A Reset says how to change the committed offsets of a group. One of To, Shift and Exact is set.
type Reset struct {
	Group  string
	Create bool // the group need not exist
	Queue  bool // it is a share group

	// Select are the selectors of the partitions for To and Shift. None stands for those in which the
	// group has an offset. The new offsets are kept within the partitions' ranges.
	Select []TopicPartition
	To     *Position
	Shift  *int64

	// Exact offsets are committed as they are, so that they can restore any state. nil deletes one.
	Exact map[TopicPartition]*int64
}

// A ResetPlan lists the changes that a Reset comes to.
type ResetPlan struct {
	Group   string         `json:"group"`
	Changes []OffsetChange `json:"partitions"`
	Queue   bool           `json:"-"`
}

// An OffsetChange is the committed offset of a partition before and after a reset; nil is none.
type OffsetChange struct {
	TopicPartition
	From    *int64 `json:"from" doc:"Null for no committed offset."`
	To      *int64 `json:"to"`
	Start   int64  `json:"start_offset"`
	End     int64  `json:"end_offset"`
	Clamped bool   `json:"clamped" doc:"The new offset is the start or the end because the requested one is beyond it."`
}

// PlanReset works out a reset without changing anything. It fails if the group is active, or if
// anything that the plan depends on cannot be read.
func PlanReset(ctx context.Context, client *kgo.Client, r Reset) (*ResetPlan, error) {
	committed, err := idleOffsets(ctx, client, r)
	if err != nil {
		return nil, err
	}
	selectors := slices.Concat(r.Select, sortedPartitions(r.Exact))
	if len(selectors) == 0 {
		if selectors = sortedPartitions(committed); len(selectors) == 0 {
			return nil, invalidf("group %q has no committed offsets; name the topics to reset", r.Group)
		}
	}
	partitions, err := SelectPartitions(ctx, client, selectors)
	if err != nil {
		return nil, err
	}
	located, ranges, err := cmp.Or(r.To, &Position{}).locate(ctx, client, partitions)
	if err != nil {
		return nil, err
	}
	plan := &ResetPlan{Group: r.Group, Queue: r.Queue}
	for _, p := range partitions {
		c := OffsetChange{TopicPartition: p, From: committed[p], Start: ranges[p].Start, End: ranges[p].End}
		switch {
		case r.To != nil:
			c.moveWithinRange(located[p])
		case r.Queue && r.Exact[p] != nil: // no auto.offset.reset would correct it
			c.moveWithinRange(*r.Exact[p])
		case r.Shift == nil:
			c.To = r.Exact[p]
		case c.From == nil:
			return nil, invalidf("group %q has no committed offset in %s to shift; leave that partition out, or reset it to a position", r.Group, p)
		default:
			c.moveWithinRange(*c.From + min(*r.Shift, math.MaxInt64-*c.From))
		}
		plan.Changes = append(plan.Changes, c)
	}
	return plan, plan.checkQueueDeletions(committed)
}

func (c *OffsetChange) moveWithinRange(offset int64) {
	c.To = new(min(max(offset, c.Start), c.End))
	c.Clamped = *c.To != offset
}

// idleOffsets returns the committed offsets of a group that has no members.
func idleOffsets(ctx context.Context, client *kgo.Client, r Reset) (map[TopicPartition]*int64, error) {
	describe := DescribeGroups
	if r.Queue {
		describe = DescribeShareGroups
	}
	groups, err := describe(ctx, client, r.Group)
	if IsUnknownGroup(err) && r.Create {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	switch g := groups[0]; {
	case g.IsQueue() && !r.Queue:
		return nil, invalidf("group %q is a share group; reset it with moldau queue reset", r.Group)
	case g.Active():
		return nil, g.ActiveError("reset it")
	}
	// An offset in an open transaction would overwrite the reset when that commits, so wait for those.
	if err := readCommitted(kadm.RequireStable(ctx), client, groups); err != nil {
		return nil, err
	}
	committed := make(map[TopicPartition]*int64)
	for _, p := range groups[0].Partitions {
		committed[p.TopicPartition] = p.Committed
	}
	return committed, nil
}

// Apply commits and deletes the offsets of the plan. The coordinator rejects that if a member has
// joined since. After any other error, some partitions may have changed.
func (p *ResetPlan) Apply(ctx context.Context, client *kgo.Client) error {
	if p.Queue {
		return p.applyToQueue(ctx, kadm.NewClient(client))
	}
	var commit kadm.Offsets
	var remove kadm.TopicsSet
	for _, c := range p.Changes {
		if c.To != nil {
			commit.AddOffset(c.Topic, c.Partition, *c.To, -1)
		} else if c.From != nil {
			remove.Add(c.Topic, c.Partition)
		}
	}
	failed := make(map[TopicPartition]error)
	note := func(topic string, partition int32, err error) {
		if err != nil {
			failed[TopicPartition{topic, partition}] = err
		}
	}
	adm := kadm.NewClient(client)
	var err error
	if len(commit) > 0 {
		var committed kadm.OffsetResponses
		committed, err = adm.CommitOffsets(ctx, p.Group, commit)
		committed.Each(func(o kadm.OffsetResponse) { note(o.Topic, o.Partition, o.Err) })
	}
	if err == nil && len(failed) == 0 {
		var deleted kadm.DeleteOffsetsResponses
		deleted, err = adm.DeleteOffsets(ctx, p.Group, remove)
		deleted.EachError(note)
	}
	if err != nil {
		return fmt.Errorf("resetting group %q: %w", p.Group, err)
	}
	return p.explain(failed)
}

func (p *ResetPlan) explain(failed map[TopicPartition]error) error {
	partitions := sortedPartitions(failed)
	if len(partitions) == 0 {
		return nil
	}
	cause, next := failed[partitions[0]], "run the reset again"
	if errors.Is(cause, kerr.UnknownMemberID) || errors.Is(cause, kerr.GroupSubscribedToTopic) {
		next = "a consumer has joined the group meanwhile; stop it, then " + next
	}
	return explainf(cause, "group %q was not reset in %s (%s); %s", p.Group, prose.FirstNames(partitions), ErrorName(cause), next)
}
