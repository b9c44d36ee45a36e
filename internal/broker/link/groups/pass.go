package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A pass brings some groups up to date, in the topics whose offsets followed when it was made.
type pass struct {
	*pair.Pair
	topics   map[ids.TopicID]*metadata.Topic
	bySource map[string]*metadata.Topic
	draining bool // a promotion waits for one of the topics
}

// A group is what a pass has found out about one.
type group struct {
	name   string
	listed bool // by the source
	// asked has the partitions that consumers wait for. It is nil in a round, which is about all.
	asked map[linkapi.Place]bool
	reading
}

// reading is the result of one attempt.
type reading struct {
	err    error // nothing else may be complete then
	state  linkapi.GroupState
	here   map[linkapi.Place]linkapi.GroupOffset // before the changes
	source map[linkapi.Place]sourceOffset
	// unsettled says why a partition does not have the source's offset yet, although it will.
	unsettled map[linkapi.Place]string
	// beyond has the partitions whose offset on the source is beyond the end there. It is known only where
	// the offset must be exact.
	beyond []linkapi.Place
	// unfinished is set by findUnfinished.
	unfinished []linkapi.Place
}

type sourceOffset struct {
	offset   ids.Offset
	metadata []byte
}

func newPass(p *pair.Pair) *pass {
	ps := &pass{Pair: p, topics: make(map[ids.TopicID]*metadata.Topic), bySource: make(map[string]*metadata.Topic)}
	for t := range p.Topics() {
		if t.Link.State.OffsetsFollow() {
			ps.topics[t.ID] = t
			ps.bySource[t.Link.SourceName] = t
			ps.draining = ps.draining || t.Link.State == metadata.LinkDraining
		}
	}
	return ps
}

// last reports whether a consumer or a promotion is about to rely on an offset.
func (p *pass) last(g *group, at linkapi.Place) bool {
	return g.asked != nil || p.topics[at.Topic].Link.State == metadata.LinkDraining
}

func (p *pass) partition(at linkapi.Place) ids.TopicPartition {
	return ids.TopicPartition{Topic: p.topics[at.Topic].Name, Partition: at.Partition}
}

func (p *pass) sourcePartition(at linkapi.Place) ids.TopicPartition {
	return ids.TopicPartition{Topic: p.topics[at.Topic].Link.SourceName, Partition: at.Partition}
}

// read must read this cluster first. See linkapi.OffsetChange.Was.
func (p *pass) read(ctx context.Context, groups []*group) {
	p.readHere(ctx, groups)
	var asked []kmsg.OffsetFetchRequestGroup
	stable := p.draining // others get the last committed offset, also while a transaction has the next
	for _, g := range groups {
		if g.err == nil && (g.listed || g.has(linkapi.Followed)) {
			asked = append(asked, p.request(g))
			stable = stable || g.asked != nil
		}
	}
	responses := fetch(ctx, p.Source, asked, stable)
	for _, g := range groups {
		if f, ok := responses[g.name]; ok {
			g.err = explainSource(p.takeSource(g, &f))
		}
	}
}

func (p *pass) readHere(ctx context.Context, groups []*group) {
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.name
	}
	states := inquire(ctx, p.Target, names)
	for _, g := range groups {
		g.reading = reading{
			err:       explainHere(states[g.name].err),
			state:     states[g.name].GroupState,
			here:      make(map[linkapi.Place]linkapi.GroupOffset),
			source:    make(map[linkapi.Place]sourceOffset),
			unsettled: make(map[linkapi.Place]string),
		}
		for _, o := range g.state.Offsets {
			if p.covers(g, o.Place) {
				g.here[o.Place] = o
			}
		}
	}
}

func (p *pass) covers(g *group, at linkapi.Place) bool {
	t := p.topics[at.Topic]
	return t != nil && at.Partition >= 0 && int(at.Partition) < len(t.Partitions) && (g.asked == nil || g.asked[at])
}

func (g *group) has(origin linkapi.OffsetOrigin) bool {
	return slices.ContainsFunc(g.state.Offsets, func(o linkapi.GroupOffset) bool { return o.Origin == origin })
}

// request names the partitions for consumers, since a list of all lacks one whose first commit is in a transaction.
func (p *pass) request(g *group) kmsg.OffsetFetchRequestGroup {
	req := askFor(g.name)
	byTopic := make(map[string][]int32)
	for at := range g.asked {
		if p.covers(g, at) {
			tp := p.sourcePartition(at)
			byTopic[tp.Topic] = append(byTopic[tp.Topic], tp.Partition)
		}
	}
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: topic, Partitions: partitions})
	}
	return req
}

func (p *pass) takeSource(g *group, f *fetched) error {
	if f.err != nil && !errors.Is(f.err, kerr.GroupIDNotFound) {
		return f.err
	}
	for _, t := range f.Topics {
		copied := p.bySource[t.Topic]
		if copied == nil {
			continue
		}
		for _, o := range t.Partitions {
			switch at := (linkapi.Place{Topic: copied.ID, Partition: o.Partition}); {
			case !p.covers(g, at):
			case o.ErrorCode == kerr.UnstableOffsetCommit.Code:
				g.unsettled[at] = "a transaction on the source is committing it"
			case o.ErrorCode != 0:
				return fmt.Errorf("topic %s: %w", t.Topic, pair.ExplainTopicError(o.ErrorCode, "Describe"))
			case o.Offset >= 0 && o.Metadata != nil:
				g.source[at] = sourceOffset{offset: ids.Offset(o.Offset), metadata: []byte(*o.Metadata)}
			case o.Offset >= 0:
				g.source[at] = sourceOffset{offset: ids.Offset(o.Offset)}
			}
		}
	}
	return nil
}

func explainSource(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return errForbidden
	}
	return fmt.Errorf("its offsets cannot be read from the source: %w", err)
}

var errForbidden = errors.New("the link's user lacks the Describe right for the group on the source; grant it there")

func explainHere(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("its coordinator here fails; run moldau cluster health: %w", err)
}

// run makes one attempt for each group. An error is about all of them.
func (p *pass) run(ctx context.Context, groups []*group) error {
	p.read(ctx, groups)
	changes, err := p.plan(ctx, groups)
	if err != nil {
		return err
	}
	updates := make(map[string]linkapi.GroupUpdate, len(changes))
	for g := range changes {
		updates[g.name] = linkapi.GroupUpdate{Changes: changes[g]}
	}
	results := update(ctx, p.Target, updates)
	for g := range changes {
		result := results[g.name]
		if result.err != nil {
			g.err = explainHere(result.err)
			continue
		}
		g.state.Active = result.Active
		g.state.Again = result.Again
		for _, c := range changes[g] {
			if result.Again {
				g.unsettled[c.Place] = "it is being changed"
			}
		}
	}
	return nil
}
