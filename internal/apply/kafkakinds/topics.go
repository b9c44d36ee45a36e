package kafkakinds

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// Topics is the section topics.
var Topics = apply.Kind[Topic]{
	Name:    apply.TopicsSection,
	Doc:     "Topics with their configs.",
	Prepare: (*Topic).prepare,
	Read: func(ctx context.Context, c *apply.Cluster, wanted []Topic) (apply.State[Topic], error) {
		return readTopicState(ctx, c, wanted)
	},
}

// A Topic is an element of Topics.
type Topic struct {
	manifest.Position
	Name       string           `yaml:"name" doc:"The topic's name."`
	Partitions int32            `yaml:"partitions,omitempty" min:"1" doc:"It can only grow. Without it, a new topic gets the default, and an existing one keeps its partitions."`
	Replicas   int16            `yaml:"replicas,omitempty" min:"1" doc:"The replication factor. Without it, a new topic gets the default, and an existing one keeps its replicas."`
	Configs    manifest.Configs `yaml:"configs,omitempty" doc:"All overrides of the topic; others are removed. Durations and sizes take units, such as 7d."`
}

// ID implements apply.Resource.
func (t Topic) ID() string { return t.Name }

var topicName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`) })

func (t *Topic) prepare() error {
	if !topicName().MatchString(t.Name) {
		return t.Of("name").Errorf(`%+q is not a valid topic name; use up to 249 ASCII letters, digits, ".", "_" and "-"`, t.Name)
	}
	return convertUnits(t.Of("configs", "config"), t.Configs)
}

type topicState struct {
	c *apply.Cluster
	*topicView
	defaults []defaults // read only if a topic's overrides change
}

func readTopicState(ctx context.Context, c *apply.Cluster, wanted []Topic) (_ *topicState, err error) {
	s := &topicState{c: c}
	var names []string
	for _, t := range wanted {
		names = append(names, t.Name)
	}
	if s.topicView, err = readTopics(ctx, c, names, c.Scope); err != nil {
		return nil, err
	}
	if err := s.findOwners(ctx, wanted); err != nil {
		return nil, err
	}
	if c.Scope.Covers(apply.TopicsSection) || slices.ContainsFunc(wanted, s.replicasDiffer) {
		if err := s.readMoves(ctx, c); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(wanted, func(t Topic) bool { return s.topics[t.Name] != nil && len(s.configFields(t)) > 0 }) {
		s.defaults, err = readDefaults(ctx, c)
	}
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return s, nil
	}
	return s, err
}

func (s *topicState) replicasDiffer(t Topic) bool {
	live := s.topics[t.Name]
	return live != nil && t.Replicas > 0 && live.factor() != t.Replicas
}

func (s *topicState) configFields(t Topic) []apply.Field {
	live := s.topics[t.Name].Overrides
	return diffValues(live.Types, managedValues(s.c, admin.TopicResource, live, t.Configs), t.Configs)
}

// unowned returns the topics in scope that neither the files nor a service have, and reports what it
// leaves out. verb is what does not happen to those.
func (s *topicState) unowned(r *apply.Reporter, verb string) (names []string) {
	if unseen := s.unseen(r.InScope); unseen != "" {
		r.Incompletef("%s; grant Describe and DescribeConfigs, or narrow --scope", unseen)
	} else if s.unlisted {
		r.Warnf("topics that a DENY rule hides from this user are not %s; finding those needs DescribeConfigs on the cluster", verb)
	}
	owned := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(s.topics)) {
		switch owner, _ := s.c.Claims(name); {
		case !r.InScope(name) || s.c.Declares(apply.TopicsSection, name) || s.topics[name].internal:
		case owner != "":
			owned[owner] = append(owned[owner], name)
		default:
			names = append(names, name)
		}
	}
	for _, owner := range slices.Sorted(maps.Keys(owned)) {
		r.Warnf("the topics of %s are not %s: %s", owner, verb, prose.FirstNames(owned[owner]))
	}
	return names
}

func (s *topicState) Export(r *apply.Reporter) (topics []Topic) {
	for _, name := range s.unowned(r, "exported") {
		live := s.topics[name]
		if live.factor() == 0 {
			r.Warnf("topic %q is exported without replicas, because its partitions have %s", name, live.factorText())
		}
		topics = append(topics, Topic{
			Name:       name,
			Partitions: int32(len(live.replicas)),
			Replicas:   live.factor(),
			Configs:    managedValues(s.c, admin.TopicResource, live.Overrides, nil),
		})
	}
	return topics
}
