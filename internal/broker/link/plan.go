package link

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// selectTopics returns the source's cluster id, and describes the topics that the link selects or still copies.
func selectTopics(ctx context.Context, p *pair.Pair) (cluster string, topics []pair.SourceTopic, err error) {
	cluster, topics, err = p.Locate(ctx, nil)
	if err != nil {
		return "", nil, err
	}
	copied := make(map[string]bool)
	for t := range p.Topics() {
		copied[t.Link.SourceName] = t.Link.ReadOnly()
	}
	selected, _ := p.Spec.Topics.Compile() // a pair's Spec has been checked
	topics = slices.DeleteFunc(topics, func(t pair.SourceTopic) bool {
		return t.Internal || !selected.MatchTopic(t.Name) && !copied[t.Name]
	})
	return cluster, topics, p.Describe(ctx, topics)
}

// A plan says what is to become of the source's topics. It is made without I/O.
type plan struct {
	create  []*pair.SourceTopic
	follow  []copied
	skipped []linkapi.SkippedTopic
}

// copied is a topic and its copy.
type copied struct {
	source *pair.SourceTopic
	target *metadata.Topic
}

func makePlan(p *pair.Pair, img *metadata.Image, topics []pair.SourceTopic) (out plan) {
	copies := make(map[string]*metadata.Topic)
	for t := range p.Topics() {
		copies[t.Link.SourceName] = t
	}
	for i := range topics {
		source := &topics[i]
		target := copies[source.Name]
		skipped := linkapi.SkippedTopic{Name: p.Spec.TargetName(source.Name), SourceName: source.Name}
		switch {
		case target != nil && target.Link.ReadOnly():
			out.follow = append(out.follow, copied{source: source, target: target})
			continue
		case target != nil && target.Link.SourceID == source.ID:
			continue // promoted or failed over
		case source.Lineage != nil && slices.Contains(source.Lineage.Origins, img.ClusterID()):
			skipped.Cause = "its records come from this cluster, so copying them back would close a loop"
			skipped.Loop = true
		default:
			skipped.Cause = whyNotCreated(img, source, skipped.Name)
		}
		if skipped.Cause == "" {
			out.create = append(out.create, source)
		} else {
			out.skipped = append(out.skipped, skipped)
		}
	}
	return out
}

// whyNotCreated returns "" if the topic can be created under that name.
func whyNotCreated(img *metadata.Image, source *pair.SourceTopic, name string) string {
	if refusal := controller.CheckTopicName(name); refusal != nil {
		return refusal.Message
	}
	existing, exists := img.Topic(name)
	switch {
	case source.Err != nil:
		return source.Err.Error()
	case !exists:
		return ""
	case existing.Link.ReadOnly():
		return fmt.Sprintf("link %q copies another topic under that name; give one of the links a prefix, or exclude the topic", existing.Link.Link)
	case copiedLast(source, existing):
		return "the source's topic was copied from the one here; make this one follow it with moldau link reverse"
	case existing.Link != nil && existing.Link.SourceName == source.Name && existing.Link.SourceID != source.ID:
		return "the source's topic was created again, and the one here has the records of the earlier one; exclude the topic from the link"
	}
	return "a topic of that name exists here, with records that the source does not have; exclude the topic, use a link with a prefix, " +
		"or delete it here once nothing needs them"
}

// copiedLast reports whether the source's topic is or was a copy of t, and t has not been one of it since.
func copiedLast(source *pair.SourceTopic, t *metadata.Topic) bool {
	if source.Lineage == nil || source.Lineage.SourceID != t.ID {
		return false
	}
	return t.Link == nil || t.Link.SourceID != source.ID || t.Link.Turn < source.Lineage.Turn
}

// turnAfter returns LinkedTopic.Turn for a copy of source.
func turnAfter(source *pair.SourceTopic) int64 {
	if source.Lineage == nil {
		return 1
	}
	return source.Lineage.Turn + 1
}

// origins returns LinkedTopic.Origins.
func origins(p *pair.Pair, source *pair.SourceTopic) []string {
	if source.Lineage == nil {
		return []string{p.SourceCluster}
	}
	return append([]string{p.SourceCluster}, source.Lineage.Origins...)
}
