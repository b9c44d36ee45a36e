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
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// A liveTopic is a topic that exists.
type liveTopic struct {
	admin.Overrides
	id       [16]byte
	internal bool
	replicas map[int32]int16 // how many each partition has once its move has ended
	moving   bool            // to another number of replicas
}

func (t *liveTopic) factors() []int16 { return slices.Compact(slices.Sorted(maps.Values(t.replicas))) }

// factor returns the replication factor, or 0 if the partitions differ in it.
func (t *liveTopic) factor() int16 {
	if factors := t.factors(); len(factors) == 1 {
		return factors[0]
	}
	return 0
}

func (t *liveTopic) factorText() string { return prose.FirstNames(t.factors()) }

// A topicView is what the caller can find out about topics. Brokers leave those that it may not
// describe out of their metadata without a word, so it looks for them in other ways.
type topicView struct {
	topics map[string]*liveTopic // the named ones and those in scope
	names  []string              // with those out of scope
	denied map[string]bool       // names that the caller may not describe, or not their configs
	// unlisted says that the caller may not list the hidden topics, and blind has the patterns in
	// which it would not see a new one.
	unlisted bool
	blind    []string
}

// readTopics reads the named topics and those in scope.
func readTopics(ctx context.Context, c *apply.Cluster, named []string, scope apply.Scope) (*topicView, error) {
	v := &topicView{topics: make(map[string]*liveTopic), denied: make(map[string]bool)}
	asked := make(map[string]bool)
	for _, name := range named {
		asked[name] = true
	}
	if scope.Covers(apply.TopicsSection) {
		if err := v.list(ctx, c, scope.Patterns(apply.TopicsSection)); err != nil {
			return nil, err
		}
	}
	for _, name := range v.names {
		if scope.Has(apply.TopicsSection, name) {
			asked[name] = true
		}
	}
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(asked)), admin.ConfigBatch) {
		if err := v.readMetadata(ctx, c, batch); err != nil {
			return nil, err
		}
	}
	return v, v.readConfigs(ctx, c)
}

// list finds the names of all topics, or else of the visible ones.
func (v *topicView) list(ctx context.Context, c *apply.Cluster, patterns []string) (err error) {
	v.names, err = admin.ListConfigResources(ctx, c.Broker, admin.TopicResource)
	v.unlisted = errors.Is(err, kerr.ClusterAuthorizationFailed)
	if !v.unlisted && !errors.Is(err, admin.ErrCannotList) {
		return err
	}
	visible, err := admin.FetchTopics(ctx, c.Broker, nil)
	if err != nil {
		return fmt.Errorf("listing topics: %w", err)
	}
	for _, t := range visible {
		v.names = append(v.names, admin.TopicName(t))
	}
	for _, pattern := range patterns { // a broker authorizes a name before it looks for the topic
		probe, err := admin.FetchTopics(ctx, c.Broker, []string{strings.ReplaceAll(pattern, "*", "0-moldau-any-topic")})
		if err != nil {
			return fmt.Errorf("reading metadata: %w", err)
		}
		if len(probe) == 1 && probe[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
			v.blind = append(v.blind, pattern)
		}
	}
	return nil
}

func (v *topicView) readMetadata(ctx context.Context, c *apply.Cluster, names []string) error {
	topics, err := admin.FetchTopics(ctx, c.Broker, names)
	if err != nil {
		return fmt.Errorf("reading metadata: %w", err)
	}
	for _, t := range topics {
		name := admin.TopicName(t)
		live := &liveTopic{id: t.TopicID, internal: t.IsInternal, replicas: make(map[int32]int16)}
		for _, p := range t.Partitions {
			live.replicas[p.Partition] = int16(len(p.Replicas))
		}
		v.topics[name] = live
		if err := v.dropOn(name, kerr.ErrorForCode(t.ErrorCode)); err != nil {
			return admin.TopicError(name, err, "")
		}
	}
	return nil
}

func (v *topicView) readConfigs(ctx context.Context, c *apply.Cluster) error {
	inherited := slices.Collect(maps.Keys(retentionDefaults))
	all, err := admin.DescribeOverrides(ctx, c.Broker, admin.TopicResource, slices.Sorted(maps.Keys(v.topics)), inherited...)
	if err != nil {
		return err
	}
	for name, t := range v.topics {
		t.Overrides = all[name]
		if err := v.dropOn(name, t.Err); err != nil {
			return err
		}
	}
	return nil
}

// dropOn forgets a topic that err says is missing or hidden, and returns any other error.
func (v *topicView) dropOn(name string, err error) error {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		v.denied[name] = true
	case !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.InvalidTopicException):
		return err
	}
	delete(v.topics, name)
	return nil
}

// readMoves corrects the replicas of the partitions that move, whose metadata has the old and the new.
func (v *topicView) readMoves(ctx context.Context, c *apply.Cluster) error {
	moves, err := admin.ListMoves(ctx, c.Client, c.Timeout)
	if err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return fmt.Errorf("listing the partitions that move: %w", err)
	}
	for _, m := range moves {
		if t := v.topics[m.Topic]; t != nil {
			t.replicas[m.Partition] = int16(len(m.To))
			t.moving = t.moving || len(m.To) != len(m.From)
		}
	}
	return nil
}

// unseen says which topics that matter are hidden from the caller, or returns "".
func (v *topicView) unseen(matters func(names ...string) bool) string {
	if len(v.blind) > 0 {
		return "this user may not describe all topics that match " + prose.FirstNames(v.blind)
	}
	denied := slices.DeleteFunc(slices.Sorted(maps.Keys(v.denied)), func(name string) bool {
		return strings.HasPrefix(name, internalPrefix) || !matters(name)
	})
	if len(denied) == 0 {
		return ""
	}
	return fmt.Sprintf("this user may not describe %s (%s)", prose.Count(len(denied), "topic"), prose.FirstNames(denied))
}
