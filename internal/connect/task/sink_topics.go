package task

import (
	"regexp"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// findTopics returns the sink's topics that exist, and notes the others in the status.
func (s *sink) findTopics() (map[string]connect.TopicInfo, error) {
	if s.Connector.Config["topics.regex"] != "" {
		return s.findMatchingTopics()
	}
	names := s.Connector.Config.List("topics")
	found, err := DescribeTopics(s.ctx, s.client, names)
	if err == nil {
		s.noteMissing(slices.DeleteFunc(names, func(name string) bool { return found[name].Partitions > 0 }), len(found) == 0)
	}
	return found, err
}

func (s *sink) findMatchingTopics() (map[string]connect.TopicInfo, error) {
	pattern := s.Connector.Config["topics.regex"]
	found, err := describe(s.ctx, s.client, nil, regexp.MustCompile(plugins.Whole(pattern)).MatchString)
	if err == nil && len(found) == 0 {
		s.noteMissing([]string{pattern}, true)
	} else if err == nil {
		s.noteMissing(nil, false)
	}
	return found, err
}

func (s *sink) noteMissing(names []string, all bool) {
	for i, name := range names {
		names[i] = s.Connector.RedactName(name)
	}
	s.topicless.Store(all)
	s.Monitor.lack(names)
}

// markTopics remembers the topics that the sink sees for the first time. auto.offset.reset applies
// to the partitions that they have now, and the sink is owed every record of any other.
func (s *sink) markTopics() error {
	defer s.Monitor.enter("looking up its topics")()
	var found map[string]connect.TopicInfo
	err := kclient.Retry(s.ctx, kclient.Transient, func() (err error) {
		found, err = s.findTopics()
		return err
	})
	if err != nil {
		return err
	}
	marks, err := s.Marks.Read(s.ctx)
	if err != nil {
		return err
	}
	names := s.Connector.Config.List("topics")
	for name, topic := range found {
		s.watch.note(name, topic)
		names = append(names, name)
	}
	fresh := map[connect.TopicPartition]*store.Mark{}
	for _, name := range names {
		if _, known := marks[store.TopicKey(name)]; !known {
			fresh[store.TopicKey(name)] = &store.Mark{TopicID: found[name].ID, Partitions: found[name].Partitions}
		}
	}
	return s.Marks.Write(s.ctx, fresh)
}

// lookForTopics is called now and then, so that the status names only topics that are still missing.
func (s *sink) lookForTopics() {
	if len(s.Monitor.Status().Progress.MissingTopics) > 0 {
		_, _ = s.findTopics() // the next call tries again
	}
}
