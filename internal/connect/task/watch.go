package task

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// watchInterval is how often a task asks for the ids of its topics.
const watchInterval = 2 * time.Second

// A topicWatch ends an attempt when one of its topics is deleted or created again. The client would
// fail on that topic for ever, and the next attempt decides what the change means.
type topicWatch struct {
	mu   sync.Mutex
	seen map[string]connect.TopicInfo // the zero value for a topic that is missing
}

func errTopicChanged(name string) error {
	return fmt.Errorf("topic %q was deleted or created again: %w", name, ErrOutdated)
}

func sameTopic(a, b connect.TopicInfo) bool {
	return a.ID == b.ID && (a.Partitions == 0) == (b.Partitions == 0)
}

// note adds a topic, and reports whether it was another one before.
func (w *topicWatch) note(name string, topic connect.TopicInfo) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old, known := w.seen[name]
	w.seen[name] = topic
	return known && !sameTopic(old, topic)
}

// changed returns a topic that is no longer as it was noted, or "", also if that is unknown.
func (w *topicWatch) changed(ctx context.Context, client *kgo.Client) string {
	w.mu.Lock()
	seen := maps.Clone(w.seen)
	w.mu.Unlock()
	names := slices.Sorted(maps.Keys(seen))
	now, err := DescribeTopics(ctx, client, names)
	for _, name := range names {
		if err == nil && !sameTopic(seen[name], now[name]) {
			return name
		}
	}
	return ""
}

// startWatch watches the attempt's topics, and calls also after each check. The function that it
// returns waits for the end of that, which comes with the attempt's.
func (a *attempt) startWatch(client *kgo.Client, also func()) (wait func()) {
	var watching sync.WaitGroup
	watching.Go(func() {
		suspected := "" // a broker's metadata can be behind, so it takes two checks
		for kclient.Sleep(a.ctx, watchInterval) {
			name := a.watch.changed(a.ctx, client)
			if name != "" && name == suspected {
				a.Logger.Info("a topic was deleted or created again", "topic", name)
				a.stop(errTopicChanged(name))
			}
			suspected = name
			also()
		}
	})
	return watching.Wait
}

// DescribeTopics returns those of some topics that exist. It asks a broker, not the client's cache.
func DescribeTopics(ctx context.Context, client *kgo.Client, names []string) (map[string]connect.TopicInfo, error) {
	if len(names) == 0 {
		return map[string]connect.TopicInfo{}, nil
	}
	return describe(ctx, client, names, func(string) bool { return true })
}

// describe looks at all topics if names is nil.
func describe(ctx context.Context, client *kgo.Client, names []string, wanted func(name string) bool) (map[string]connect.TopicInfo, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("describing topics: %w", err)
	}
	topics := map[string]connect.TopicInfo{}
	for _, t := range resp.Topics {
		if t.Topic == nil || !wanted(*t.Topic) || t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			continue
		}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, fmt.Errorf("describing topic %q: %w", *t.Topic, err)
		}
		topics[*t.Topic] = connect.TopicInfo{ID: topicID(t.TopicID), Partitions: len(t.Partitions)}
	}
	return topics, nil
}

// topicID returns an id in the form of connect.TopicInfo.
func topicID(id ids.UUID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}
