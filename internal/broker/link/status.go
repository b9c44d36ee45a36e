package link

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

var topicStates = map[metadata.LinkState]linkapi.TopicState{
	metadata.LinkCopying:    linkapi.Copying,
	metadata.LinkPaused:     linkapi.Paused,
	metadata.LinkStopped:    linkapi.Stopped,
	metadata.LinkDraining:   linkapi.Promoting,
	metadata.LinkPromoting:  linkapi.Promoting,
	metadata.LinkFreezing:   linkapi.FailingOver,
	metadata.LinkAborting:   linkapi.FailingOver,
	metadata.LinkReversing:  linkapi.Reversing,
	metadata.LinkPromoted:   linkapi.Promoted,
	metadata.LinkFailedOver: linkapi.FailedOver,
}

// unfinished has the command that completes a state which lasts only while that command runs.
var unfinished = map[linkapi.TopicState]string{
	linkapi.Promoting:   "promote, or take it back with moldau link resume",
	linkapi.FailingOver: "failover",
	linkapi.Reversing:   "reverse, or make the topic writable again with moldau link failover --topics TOPIC",
}

func (c *call) status(ctx context.Context) error {
	if c.cmd.Name != "" {
		r, topics, err := c.chosen()
		if err == nil {
			c.outcome.Links = []linkapi.Status{c.statusOf(ctx, r, topics)}
		}
		return err
	}
	for l := range c.cfg.Image().Links() {
		r, err := c.runner(l.Name)
		if err != nil {
			c.outcome.Links = append(c.outcome.Links, linkapi.Status{Name: l.Name, State: linkapi.LinkActive, Problem: causeOf(err), Lag: unknownLag})
			continue
		}
		c.outcome.Links = append(c.outcome.Links, c.statusOf(ctx, r, slices.Collect(r.Topics())))
	}
	return nil
}

var unknownLag = linkapi.Lag{LagRecords: -1, LagMs: -1}

func (c *call) statusOf(ctx context.Context, r *runner, topics []*metadata.Topic) linkapi.Status {
	s := linkapi.Status{
		Name:          r.Name,
		State:         r.state(),
		SourceCluster: r.SourceCluster,
		Spec:          r.Spec,
		Security:      r.Security(),
		Topics:        []linkapi.TopicStatus{},
	}
	if c.cmd.Stored {
		s.Stored = storedOf(r.Pair)
	}
	surveyed := r.surveyed()
	if s.State != linkapi.LinkEnded {
		s.Skipped = surveyed.skipped
		for _, f := range r.followers {
			*f.field(&s) = f.status()
		}
	}
	if s.State == linkapi.LinkActive {
		s.Problem = surveyed.problem
	}
	g := c.gather(ctx, c.send, inquiry{Topics: idsOf(slices.DeleteFunc(slices.Clone(topics), func(t *metadata.Topic) bool { return !isReadOnly(t) }))})
	_, commanded := c.busy.Load(r.Name)
	for t := range topicsOf(g.img, idsOf(topics)) {
		status := topicStatus(t, g, s.State == linkapi.LinkPaused)
		status.Notes = surveyed.notes[t.Name]
		switch command := unfinished[status.State]; {
		case command != "" && !commanded:
			status.Problem = "the command was interrupted; finish it with moldau link " + command
		case !t.Link.ReadOnly():
			status.Problem = r.describeStrays(t)
		case status.State == linkapi.Copying && surveyed.problems[t.Name] != "":
			status.State = linkapi.Failing
			status.Problem = surveyed.problems[t.Name]
		}
		if !c.cmd.Partitions {
			status.Partitions = nil
		}
		s.Lag.Add(status.Lag)
		s.Topics = append(s.Topics, status)
	}
	return s
}

// storedState returns a topic's state as far as the metadata has it, so never Failing.
func storedState(t *metadata.Topic, linkPaused bool) linkapi.TopicState {
	if linkPaused && t.Link.State == metadata.LinkCopying {
		return linkapi.Paused
	}
	return topicStates[t.Link.State]
}

func topicStatus(t *metadata.Topic, g *gathered, linkPaused bool) linkapi.TopicStatus {
	s := linkapi.TopicStatus{
		Name:           t.Name,
		SourceName:     t.Link.SourceName,
		PartitionCount: len(t.Partitions),
		State:          storedState(t, linkPaused),
		Since:          time.UnixMilli(t.Link.SinceMs).UTC(),
		Problem:        t.Link.Cause,
	}
	if !t.Link.ReadOnly() {
		return s
	}
	problem := ""
	for i := range t.Partitions {
		p := linkapi.PartitionStatus{Partition: int32(i), End: -1, SourceEnd: -1, Lag: unknownLag}
		if leader, err := g.leader(t, i); err != nil {
			p.Problem = err.Error()
		} else {
			p = leader.status()
		}
		problem = cmp.Or(problem, p.Problem)
		s.Lag.Add(p.Lag)
		s.Partitions = append(s.Partitions, p)
	}
	if s.State == linkapi.Copying && problem != "" {
		s.State = linkapi.Failing
		s.Problem = problem
	}
	return s
}

func (p *progress) status() linkapi.PartitionStatus {
	s := linkapi.PartitionStatus{Partition: p.Partition, End: int64(p.Committed), SourceEnd: int64(p.Source.SourceEnd), Problem: p.Source.Problem}
	s.Lag = linkapi.Lag{LagRecords: -1, LagMs: p.Source.LagMs}
	if p.Source.SourceEnd != ids.NoOffset {
		s.LagRecords = int64(max(0, p.Source.SourceEnd-p.Committed))
	}
	return s
}

func (r *runner) describeStrays(t *metadata.Topic) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.strays[t.ID] == 0 {
		return ""
	}
	return fmt.Sprintf("the source has %d offsets beyond the end of the copy, which are not here; stop its producers, "+
		"and read the records there or, if it is Moldau, save them with moldau link reverse", r.mu.strays[t.ID])
}
