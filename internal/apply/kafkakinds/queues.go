package kafkakinds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/client/admin"
)

const queuesSection = "queues"

// Queues is the section queues. It has their configs; like a group's offsets, their progress is data.
var Queues = apply.Kind[Queue]{
	Name:        queuesSection,
	Doc:         "The configs of queues (share groups).",
	Prepare:     (*Queue).prepare,
	Read:        readQueues,
	KeepsTopics: true,
	OwnsConfig: func(of admin.ResourceKind, name string) bool {
		return of == admin.GroupResource && admin.IsQueueConfig(name)
	},
}

// A Queue is an element of Queues.
type Queue struct {
	manifest.Position
	Name    string           `yaml:"name" doc:"The share group's name."`
	Configs manifest.Configs `yaml:"configs,omitempty" doc:"All of its share.* and errors.deadletterqueue.* configs; others are removed."`
}

// ID implements apply.Resource.
func (q Queue) ID() string { return q.Name }

func (q *Queue) prepare() error {
	if q.Name == "" {
		return q.Of("name").Errorf("the name of a queue cannot be empty")
	}
	for _, name := range slices.Sorted(maps.Keys(q.Configs)) {
		if !admin.IsQueueConfig(name) {
			return q.Of("configs", name).Errorf("%s is not a config of queues; moldau queue config QUEUE lists them", name)
		}
	}
	return convertUnits(q.Of("configs"), q.Configs)
}

func deadLetterTopic(configs map[string]string) string {
	return strings.TrimSpace(configs[admin.DeadLetterTopicConfig])
}

type queueState struct {
	c       *apply.Cluster
	live    map[string]admin.Overrides // with only the configs of queues
	unseen  error                      // why they could not be listed
	missing map[string]bool            // the wanted dead-letter topics that neither exist nor are declared
}

func readQueues(ctx context.Context, c *apply.Cluster, wanted []Queue) (_ apply.State[Queue], err error) {
	s := &queueState{c: c, missing: make(map[string]bool)}
	var names []string
	if c.Scope.Covers(queuesSection) || c.PrunesTopics() {
		if names, s.unseen = admin.ListConfigResources(ctx, c.Broker, admin.GroupResource); s.unseen != nil && !errors.Is(s.unseen, admin.ErrCannotList) {
			return nil, s.unseen
		}
	}
	for _, q := range wanted {
		names = append(names, q.Name)
	}
	slices.Sort(names)
	if s.live, err = admin.DescribeOverrides(ctx, c.Broker, admin.GroupResource, slices.Compact(names)); err != nil {
		return nil, err
	}
	for queue, live := range s.live {
		if c.LeavesAlone(queuesSection, queue) {
			c.Keep(deadLetterTopic(live.Values), fmt.Sprintf("queue %q", queue))
		}
		maps.DeleteFunc(live.Values, func(name, _ string) bool { return !admin.IsQueueConfig(name) })
	}
	return s, s.findDeadLetterTopics(ctx, wanted)
}

func (s *queueState) findDeadLetterTopics(ctx context.Context, wanted []Queue) error {
	var undeclared []string
	for _, q := range wanted {
		if topic := deadLetterTopic(q.Configs); topic != "" && !s.c.Declares(apply.TopicsSection, topic) {
			s.c.Keep(topic, fmt.Sprintf("queue %q", q.Name))
			undeclared = append(undeclared, topic)
		}
	}
	if len(undeclared) == 0 {
		return nil
	}
	topics, err := admin.FetchTopics(ctx, s.c.Broker, undeclared)
	for _, t := range topics {
		s.missing[admin.TopicName(t)] = t.ErrorCode == kerr.UnknownTopicOrPartition.Code
	}
	return err
}

func (s *queueState) Plan(p *apply.Planner, wanted []Queue) {
	for _, q := range wanted {
		s.planQueue(p, apply.SetGroups, q)
		if topic := deadLetterTopic(q.Configs); s.missing[topic] {
			p.Warnf("%s: the dead-letter topic %q of queue %s does not exist; add it to the section topics", q.Place(), topic, q.Name)
		}
	}
	for _, q := range s.Export(&p.Reporter) {
		s.planQueue(p, apply.DeleteGroups, Queue{Name: q.Name})
	}
}

func (s *queueState) planQueue(p *apply.Planner, stage apply.Stage, q Queue) {
	live := s.live[q.Name]
	if live.Err != nil {
		p.Refuse(q.Errorf("%w", live.Err))
		return
	}
	fields := diffValues(live.Types, live.Values, q.Configs)
	if len(fields) == 0 {
		return
	}
	change := apply.Change{Name: q.Name, Action: actionOf(len(live.Values), len(q.Configs)), Where: q.Position, Fields: fields}
	switch before, after := deadLetterTopic(live.Values), deadLetterTopic(q.Configs); {
	case before != "" && after == "":
		change.Loss = fmt.Sprintf("the records that its workers give up on are dropped, instead of going to topic %q", before)
	case before != "" && before != after:
		change.Warning = fmt.Sprintf("the letters in topic %q stay there, where moldau dlq no longer sees them", before)
	}
	p.Add(alterStep(s.c, stage, admin.Resource{Kind: admin.GroupResource, Name: q.Name}, change, fields))
}

// Export returns the queues in scope that have configs and are in no file.
func (s *queueState) Export(r *apply.Reporter) (all []Queue) {
	if s.unseen != nil && s.c.Scope.Covers(queuesSection) {
		r.Incompletef("queues: %v", s.unseen)
	}
	for _, name := range slices.Sorted(maps.Keys(s.live)) {
		switch live := s.live[name]; {
		case !r.InScope(name) || s.c.Declares(queuesSection, name):
		case live.Err != nil:
			r.Incompletef("queues: %v", live.Err)
		case len(live.Values) > 0:
			all = append(all, Queue{Name: name, Configs: live.Values})
		}
	}
	return all
}
