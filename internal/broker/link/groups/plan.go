package groups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// differences returns the changes that would make a group the same as on the source, were the copy complete.
func (p *pass) differences(g *group) (changes []linkapi.OffsetChange) {
	if g.err != nil || g.state.Share {
		return nil
	}
	add := func(at linkapi.Place, to sourceOffset) {
		c := linkapi.OffsetChange{Place: at, Turn: p.topics[at.Topic].Link.Turn, Was: ids.NoOffset, Offset: to.offset, Metadata: to.metadata, Last: p.last(g, at)}
		if stored, ok := g.here[at]; ok {
			c.Was = stored.Offset
		}
		if c.Last || !slices.Contains(g.state.Active, at.Topic) {
			changes = append(changes, c)
		}
	}
	for at, theirs := range g.source {
		if ours := g.here[at]; !ours.Origin.Own() && !isCopy(ours, theirs) {
			add(at, theirs)
		}
	}
	if g.state.Joined || g.has(linkapi.Committed) { // it has moved, so the source's group may be cleared away
		return changes
	}
	for at, ours := range g.here {
		if _, kept := g.source[at]; !kept && ours.Origin == linkapi.Followed && g.unsettled[at] == "" {
			add(at, sourceOffset{offset: ids.NoOffset})
		}
	}
	return changes
}

func isCopy(ours linkapi.GroupOffset, theirs sourceOffset) bool {
	return ours.Origin == linkapi.Followed && ours.Offset == theirs.offset && bytes.Equal(ours.Metadata, theirs.metadata)
}

// A plan has the changes of each group that has some.
type plan map[*group][]linkapi.OffsetChange

// plan returns the changes that the groups' readings call for.
func (p *pass) plan(ctx context.Context, groups []*group) (plan, error) {
	changes := make(plan)
	for _, g := range groups {
		if found := p.differences(g); len(found) > 0 {
			changes[g] = found
		}
	}
	if len(changes) == 0 {
		return nil, nil
	}
	if err := p.dropReplaced(ctx, changes); err != nil {
		return nil, err
	}
	p.clamp(ctx, changes)
	return changes, nil
}

// keep removes the changes that accept rejects. accept may edit them.
func (changes plan) keep(accept func(*group, *linkapi.OffsetChange) bool) {
	for g, all := range changes {
		kept := all[:0]
		for i := range all {
			if accept(g, &all[i]) {
				kept = append(kept, all[i])
			}
		}
		if changes[g] = kept; len(kept) == 0 {
			delete(changes, g)
		}
	}
}

func (changes plan) places() []linkapi.Place {
	set := make(map[linkapi.Place]bool)
	for _, all := range changes {
		for i := range all {
			set[all[i].Place] = true
		}
	}
	return slices.Collect(maps.Keys(set))
}

// dropReplaced removes the changes for topics that the source has deleted or created again. It must follow the reading
// of the offsets, which have no topic ids.
func (p *pass) dropReplaced(ctx context.Context, changes plan) error {
	names := make(map[string]bool)
	for _, at := range changes.places() {
		names[p.sourcePartition(at).Topic] = true
	}
	_, located, err := p.Locate(ctx, slices.Collect(maps.Keys(names)))
	if err != nil {
		return err
	}
	same, unknown := make(map[ids.TopicID]bool), make(map[ids.TopicID]error)
	for _, source := range located {
		switch t := p.bySource[source.Name]; {
		case t == nil, errors.Is(source.Err, kerr.UnknownTopicOrPartition):
		case source.Err != nil:
			unknown[t.ID] = source.Err
		default:
			same[t.ID] = t.Link.SourceID.IsZero() || t.Link.SourceID == source.ID
		}
	}
	changes.keep(func(g *group, c *linkapi.OffsetChange) bool {
		if err := unknown[c.Topic]; err != nil {
			g.err = fmt.Errorf("topic %s: %w", p.topics[c.Topic].Name, err)
		}
		return same[c.Topic]
	})
	return nil
}

// clamp holds offsets back to the committed end of the copy, and removes the changes that change nothing then.
func (p *pass) clamp(ctx context.Context, changes plan) {
	ends := listEnds(ctx, p.Target, changes.places(), p.partition)
	short := make(plan)
	changes.keep(func(g *group, c *linkapi.OffsetChange) bool {
		switch end := ends[p.partition(c.Place)]; {
		case c.Offset == ids.NoOffset:
		case end.Err != nil:
			g.unsettled[c.Place] = "the copy's end is unknown: " + end.Err.Error()
			return false
		case c.Offset > end.Offset:
			g.unsettled[c.Place] = fmt.Sprintf("it is %d, but the copy ends at %d", c.Offset, end.Offset)
			if c.Last {
				short[g] = append(short[g], *c)
			}
			c.Offset = end.Offset
		}
		return !isCopy(g.here[c.Place], sourceOffset{offset: c.Offset, metadata: c.Metadata})
	})
	p.findBeyond(ctx, short)
}

// findBeyond finds the offsets that the copy will not reach, so that nobody waits for that.
func (p *pass) findBeyond(ctx context.Context, short plan) {
	ends := listEnds(ctx, p.Source, short.places(), p.sourcePartition)
	for g, changes := range short {
		for _, c := range changes {
			if end := ends[p.sourcePartition(c.Place)]; end.Err == nil && c.Offset > end.Offset {
				delete(g.unsettled, c.Place)
				g.beyond = append(g.beyond, c.Place)
			}
		}
	}
}

func listEnds(ctx context.Context, client *kgo.Client, places []linkapi.Place, name func(linkapi.Place) ids.TopicPartition) map[ids.TopicPartition]pair.Listed {
	partitions := make([]ids.TopicPartition, len(places))
	for i, at := range places {
		partitions[i] = name(at)
	}
	return pair.ListOffsets(ctx, client, partitions, pair.End)
}
