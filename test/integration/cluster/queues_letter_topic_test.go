package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestLetterWaitsForThePrefixAndGetsItsTopicCreated(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const prefix = "errors.deadletterqueue.topic.name.prefix"
		c := startQueue(t, 1, 1, "errors.deadletterqueue.topic.name=dlq.jobs")
		c.Must(c.alter(admin.ClusterResource, "", prefix, "failed."))
		c.Must(c.alter(admin.ClusterResource, "", "errors.deadletterqueue.auto.create.topics.enable", "true"))
		if err := c.configureAt(c.Client.SeedBrokers()[0], "other", admin.DeadLetterTopicConfig+"=dead"); !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("a topic without the prefix: got %v", err)
		}
		c.Produce(numbered(1, 1)...)
		c.work(c.worker(), 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		c.awaitFinding(group, "does not begin with")
		c.Must(c.alter(admin.ClusterResource, "", prefix, "dlq."))
		c.awaitLag(0)
		if got := c.poll(c.NewClient(kgo.ConsumeTopics("dlq.jobs"))); string(got[0].Value) != "0" {
			t.Errorf("got %q", got[0].Value)
		}
	})
}

func TestTopicCanRefuseDeadLetters(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const enable = "errors.deadletterqueue.group.enable"
		c := startQueue(t, 1, 1)
		c.Must(c.alter(admin.TopicResource, "dead", enable, "false"))
		if err := c.configureAt(c.Client.SeedBrokers()[0], group, admin.DeadLetterTopicConfig+"=dead"); !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("naming the topic: got %v", err)
		}
		c.Must(c.alter(admin.TopicResource, "dead", enable, "true"))
		c.configure(admin.DeadLetterTopicConfig + "=dead")
		if err := c.alter(admin.TopicResource, "dead", enable, "false"); err == nil || !strings.Contains(err.Error(), "would stall") {
			t.Errorf("closing the topic while it is in use: got %v", err)
		}
	})
}
