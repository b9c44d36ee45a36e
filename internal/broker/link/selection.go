package link

import (
	"iter"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// choose returns the candidates whose names match the patterns of a command, or all without patterns. A pattern
// that matches none is a mistake.
func choose[T any](candidates []T, name func(T) string, patterns []string) ([]T, error) {
	if len(patterns) == 0 {
		return candidates, nil
	}
	all, err := linkapi.Filter{Include: patterns}.Compile()
	if err != nil {
		return nil, invalid("%w", err)
	}
	for _, pattern := range patterns {
		one, _ := linkapi.Filter{Include: []string{pattern}}.Compile()
		if !slices.ContainsFunc(candidates, func(c T) bool { return one.Match(name(c)) }) {
			return nil, invalid("%q matches none of the link's topics; moldau link status lists them, under their names here", pattern)
		}
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(c T) bool { return !all.Match(name(c)) }), nil
}

func chooseTopics(candidates iter.Seq[*metadata.Topic], patterns []string) ([]*metadata.Topic, error) {
	return choose(slices.Collect(candidates), func(t *metadata.Topic) string { return t.Name }, patterns)
}

func idsOf(topics []*metadata.Topic) []ids.TopicID {
	all := make([]ids.TopicID, len(topics))
	for i, t := range topics {
		all[i] = t.ID
	}
	return all
}

// topicsOf returns those of the topics that exist in img.
func topicsOf(img *metadata.Image, topics []ids.TopicID) iter.Seq[*metadata.Topic] {
	return func(yield func(*metadata.Topic) bool) {
		for _, id := range topics {
			if t, ok := img.TopicByID(id); ok && !yield(t) {
				return
			}
		}
	}
}

// sourcePartitions returns the partitions of the source that the topics are copies of.
func sourcePartitions(topics iter.Seq[*metadata.Topic]) (all []ids.TopicPartition) {
	for t := range topics {
		for i := range t.Partitions {
			all = append(all, sourcePartition(t, i))
		}
	}
	return all
}

func sourcePartition(t *metadata.Topic, number int) ids.TopicPartition {
	return ids.TopicPartition{Topic: t.Link.SourceName, Partition: int32(number)}
}

// moveState returns the change that puts topics in one of the states from into the state to.
func moveState(to metadata.LinkState, from ...metadata.LinkState) func(*metadata.Topic, *metadata.LinkedTopic) bool {
	return func(t *metadata.Topic, next *metadata.LinkedTopic) bool {
		next.State = to
		return t.Link != nil && slices.Contains(from, t.Link.State)
	}
}
