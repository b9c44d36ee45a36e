package metrics

import (
	"slices"
	"strings"
	"unique"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
)

// A topicSet is the topics that a lag was measured in. Frames share its names.
type topicSet unique.Handle[string]

func newTopicSet(names []string) topicSet {
	slices.Sort(names)
	return topicSet(unique.Make(strings.Join(slices.Compact(names), " ")))
}

func topicsOfCommits(commits []group.Commit) topicSet {
	names := make([]string, len(commits))
	for i, c := range commits {
		names[i] = c.Topic
	}
	return newTopicSet(names)
}

// all reports whether holds is true of every topic.
func (s topicSet) all(holds func(topic string) bool) bool {
	for topic := range strings.FieldsSeq(unique.Handle[string](s).Value()) {
		if !holds(topic) {
			return false
		}
	}
	return true
}
