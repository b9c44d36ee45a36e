//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// newUndelete brings back the topic that the round before has deleted, and deletes another. Each must
// have its id, records and config, and its group's offset.
func newUndelete() part {
	var ids []kadm.TopicID // by round
	return func(r *round) {
		if r.number > 0 {
			r.mustRun(r.version.moldau, "topic", "undelete", named("deleted", r.number-1), "--yes")
		}
		for round, id := range ids {
			topic := named("deleted", round)
			r.awaitValues(topic, []string{"first", "second"})
			r.awaitCommit("readers-of-"+topic, topic, 1)
			if now := r.topicID(topic); now != id {
				r.t.Errorf("%s has the id %v, want %v", topic, now, id)
			}
			r.awaitTopicConfig(topic, "retention.bytes", "1000000")
		}

		topic := named("deleted", r.number)
		r.createTopic(topic, 1, "retention.bytes", "1000000")
		r.produceValues(topic, "first", "second")
		r.commitOffset("readers-of-"+topic, topic, 1)
		ids = append(ids, r.topicID(topic))
		r.mustRun(r.version.moldau, "topic", "rm", topic, "--yes")
	}
}

func (c *cluster) topicID(topic string) (id kadm.TopicID) {
	c.t.Helper()
	c.awaitAdmin(topic+" is listed", func(ctx context.Context, admin *kadm.Client) error {
		topics, err := admin.ListTopics(ctx, topic)
		id = topics[topic].ID
		return errors.Join(err, topics.Error())
	})
	return id
}

func (c *cluster) awaitTopicConfig(topic, name, want string) {
	c.t.Helper()
	client, _ := c.client()
	defer client.Close()
	c.await(topic+" has its config", func(ctx context.Context) error {
		s := state{}
		err := s.addConfigs(ctx, client, []string{topic})
		if got := s[configName(kmsg.ConfigResourceTypeTopic, topic, name)]; err == nil && got != want {
			err = fmt.Errorf("%s is %q, want %q", name, got, want)
		}
		return err
	})
}
