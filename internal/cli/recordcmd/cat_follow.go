package recordcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

// watchInterval is how often cat looks for changes of its topics.
const watchInterval = time.Second

// watchTopics sends the metadata of topics periodically until ctx is done. It has a goroutine of its
// own so that a broker that hangs does not hold up the records of the others.
func watchTopics(ctx context.Context, client *kgo.Client, names []string, timeout time.Duration) <-chan []kmsg.MetadataResponseTopic {
	updates := make(chan []kmsg.MetadataResponseTopic)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(watchInterval):
			}
			asking, cancel := context.WithTimeout(ctx, timeout)
			topics, err := admin.FetchTopics(asking, client, names)
			if cancel(); err != nil {
				continue // the consumer notices unreachable brokers itself
			}
			select {
			case <-ctx.Done():
				return
			case updates <- topics:
			}
		}
	}()
	return updates
}

// follow adapts the consumer to topics that have grown, or were deleted or recreated.
func (c *consumer) follow(topics []kmsg.MetadataResponseTopic) error {
	if c.followsPattern() {
		c.followPattern(topics)
	}
	unread := c.ranges.unread()
	for _, t := range topics {
		name := admin.TopicName(t)
		if _, read := c.ids[name]; !read || c.flags.exitAtEnd && len(unread[name]) == 0 {
			continue
		}
		if t.ErrorCode == kerr.UnknownTopicOrPartition.Code && c.isGone(name) {
			return fmt.Errorf("topic %q was deleted while it was being read", name)
		}
		if t.ErrorCode != 0 {
			continue
		}
		delete(c.missingSince, name)
		if id, none := kadm.TopicID(t.TopicID), (kadm.TopicID{}); id != c.ids[name] && id != none && c.ids[name] != none {
			if c.flags.exitAtEnd || c.group != nil {
				return fmt.Errorf("topic %q was deleted and recreated while it was being read; run cat again to read the new topic", name)
			}
			c.warn(fmt.Sprintf("topic %q was deleted and recreated; reading the new topic from its start", name))
			c.client.PurgeTopicsFromConsuming(name)
			c.ids[name] = id
			clear(c.ranges[name])
		}
		if !c.flags.exitAtEnd && c.group == nil {
			c.addPartitions(name, t.Partitions)
		}
	}
	return nil
}

// isGone notes that a topic is missing, and reports whether it has been for --timeout. Until then it
// may be about to be recreated, or this broker may not know it yet.
func (c *consumer) isGone(topic string) bool {
	since, missing := c.missingSince[topic]
	if !missing {
		c.missingSince[topic] = time.Now()
	}
	return missing && time.Since(since) >= c.conn.Timeout
}

// addPartitions starts to read the selected partitions that are not read yet, from their start.
func (c *consumer) addPartitions(topic string, partitions []kmsg.MetadataResponseTopicPartition) {
	added := make(map[int32]kgo.Offset)
	for _, p := range partitions {
		selected := len(c.flags.partitions) == 0 || slices.Contains(c.flags.partitions, p.Partition)
		if selected && c.ranges[topic][p.Partition] == nil {
			c.ranges[topic][p.Partition] = &readRange{}
			added[p.Partition] = kgo.NewOffset().AtStart()
		}
	}
	if len(added) > 0 {
		c.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: added})
	}
}
