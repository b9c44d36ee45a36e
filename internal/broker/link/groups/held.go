package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// commitMemory is how long a commit on the source shows that a group which has moved still runs there.
const commitMemory = 30 * time.Second

// A sighting has the source's offsets in the partitions that a group had taken over here before they were read.
type sighting struct {
	offsets map[linkapi.Place]ids.Offset
	changed time.Time // when one was last seen to change
}

// takenOver reports whether the group reads a partition here, or has done so.
func (g *group) takenOver(at linkapi.Place) bool {
	return g.here[at].Origin.Own() || slices.Contains(g.state.Active, at.Topic)
}

// sight returns nil if the group has taken nothing over. before may be nil.
func sight(g *group, before *sighting) *sighting {
	s := &sighting{offsets: make(map[linkapi.Place]ids.Offset)}
	for at, theirs := range g.source {
		if g.takenOver(at) {
			s.offsets[at] = theirs.offset
		}
	}
	if len(s.offsets) == 0 {
		return nil
	}
	if before == nil {
		return s
	}
	s.changed = before.changed
	for at, offset := range s.offsets {
		if earlier, ok := before.offsets[at]; ok && earlier != offset {
			s.changed = time.Now()
		}
	}
	return s
}

func (f *Follower) report(ctx context.Context, p *pass, c census) (following linkapi.Following) {
	moved := make(map[string]*sighting)
	var doubtful []string
	for _, g := range c.groups {
		moved[g.name] = sight(g, f.moved[g.name])
		if len(g.source) > 0 && (p.draining || len(g.state.Active) > 0) {
			doubtful = append(doubtful, g.name)
		}
	}
	f.moved = moved
	subscriptions := c.source.subscriptions(ctx, p.Source, doubtful)
	p.findUnfinished(ctx, c.groups, subscriptions)
	for _, g := range c.groups {
		held := linkapi.Held{Name: g.name, Cause: p.trouble(g, subscriptions[g.name], moved[g.name])}
		switch {
		case held.Cause != "":
			following.Held = append(following.Held, held)
		case moved[g.name] != nil:
			held.Cause = "the group has moved to this cluster"
			held.Expected = true
			following.Held = append(following.Held, held)
		case len(g.source) > 0:
			following.Count++
		}
	}
	return following
}

// findUnfinished finds the partitions that are being promoted while members on the source have more to commit.
func (p *pass) findUnfinished(ctx context.Context, groups []*group, subscriptions map[string]subscription) {
	read := make(map[linkapi.Place][]*group)
	for _, g := range groups {
		for at := range g.source {
			if p.last(g, at) && subscriptions[g.name].reads(p.sourcePartition(at).Topic) {
				read[at] = append(read[at], g)
			}
		}
	}
	ends := listEnds(ctx, p.Source, slices.Collect(maps.Keys(read)), p.sourcePartition)
	for at, readers := range read {
		for _, g := range readers {
			if end := ends[p.sourcePartition(at)]; end.Err != nil || g.source[at].offset < end.Offset {
				g.unfinished = append(g.unfinished, at)
			}
		}
	}
}

// trouble returns what is wrong with a group, or "". theirs is its subscription on the source, and moved may be nil.
func (p *pass) trouble(g *group, theirs subscription, moved *sighting) string {
	readThere := func(at linkapi.Place) bool { return theirs.reads(p.sourcePartition(at).Topic) }
	if g.err != nil {
		return "the group is not up to date: " + g.err.Error()
	}
	if at, ok := first(p, g.source, func(at linkapi.Place) bool { return readThere(at) && slices.Contains(g.state.Active, at.Topic) }); ok {
		return fmt.Sprintf("the group has members for topic %s on both sides, which read the same records; stop those on one side, "+
			"and wait for their sessions to end", p.topics[at.Topic].Name)
	}
	if moved != nil && time.Since(moved.changed) < commitMemory {
		return "the group has begun to read here, but still commits on the source; stop its consumers on one side"
	}
	if cause := p.conflict(g); cause != "" {
		return cause
	}
	if at, ok := p.firstUnsettled(g); ok {
		return fmt.Sprintf("the group's offset in %s is not copied yet: %s", p.partition(at), g.unsettled[at])
	}
	if len(g.beyond) > 0 {
		return fmt.Sprintf("the group's offset in %s is beyond the end on the source, so it gets the end here; reset it on the source", p.partition(g.beyond[0]))
	}
	if at, ok := first(p, g.source, func(at linkapi.Place) bool { return slices.Contains(g.unfinished, at) }); ok {
		return fmt.Sprintf("the group is still reading topic %s on the source, and its commits will not follow after a promotion; "+
			"let it reach the end, or stop its consumers and wait for their sessions to end", p.topics[at.Topic].Name)
	}
	return ""
}

// conflict returns why what a group has here keeps it from continuing where it was on the source, or "".
func (p *pass) conflict(g *group) string {
	const remedy = "to let it follow, stop it here and run moldau group rm"
	if g.state.Share && len(g.source) > 0 {
		return "a share group of this cluster has the group's name; remove that, or leave the group out of the link"
	}
	if at, ok := first(p, g.source, func(at linkapi.Place) bool { return g.here[at].Origin == linkapi.Leftover }); ok {
		return fmt.Sprintf("the group has an offset in %s here that is older than the link; %s", p.partition(at), remedy)
	}
	if at, ok := first(p, g.source, func(at linkapi.Place) bool { return g.here[at].Origin.Own() && g.here[at].Offset < g.source[at].offset }); ok {
		return fmt.Sprintf("the group has committed offset %d in %s here, but %d on the source, so it reads records again; %s",
			g.here[at].Offset, p.partition(at), g.source[at].offset, remedy)
	}
	return ""
}
