package cluster

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

// startWithEve starts a cluster whose user eve may configure the group, but not read its topic. It
// returns the cluster as the administrator and as eve see it.
func startWithEve(t *testing.T, groupConfigs ...string) (c, eve *queueCluster) {
	c = startQueueWith(t, []embedded.Option{
		embedded.Nodes(3), embedded.Topic(topic, 1),
		embedded.User("admin", "sesame"), embedded.Config("super.users", "User:admin"),
		embedded.User("eve", "sesame"), embedded.Allow("eve", "topic:dead", "Read", "Write"), embedded.Allow("eve", "group:"+group, "AlterConfigs"),
	}, "admin", groupConfigs...)
	return c, c.as("eve")
}

func (c *queueCluster) expectLetters(want int64) {
	c.t.Helper()
	ends, err := kadm.NewClient(c.Client).ListEndOffsets(c.ctx, "dead")
	c.Must(errors.Join(err, ends.Error()))
	if got := ends["dead"][0].Offset; got != want {
		c.t.Fatalf("there are %d letters, want %d", got, want)
	}
}

// rejectAndAwaitStall has the group subscribe and reject a record, whose letter must wait for eve's rights.
func (c *queueCluster) rejectAndAwaitStall(setting string) {
	c.t.Helper()
	c.Produce(numbered(1, 1)...)
	c.work(c.worker(), 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
	c.awaitFinding(group, `"User:eve", who set `+setting+`, may not read topic "jobs"`)
	c.expectLetters(0)
}

func TestLetterWaitsUntilItsSetterMayReadTheTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, eve := startWithEve(t)
		eve.configure(config.DeadLetterTopic + "=dead")
		c.configure(config.DeadLetterCopy + "=true") // which does not vouch for the topic
		if err := eve.configureAt(eve.Client.SeedBrokers()[0], group, config.DeadLetterTopicSetter+"=1 127.0.0.1 User:admin"); !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("naming another setter: %v", err)
		}
		c.rejectAndAwaitStall(config.DeadLetterTopic)
		_, err := kadm.NewClient(c.Client).CreateACLs(c.ctx, kadm.NewACLs().Allow("User:eve").Topics(topic).
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
		c.Must(err)
		c.awaitLag(0)
		c.expectLetters(1)
	})
}

func TestLetterWaitsUntilAnotherUserSetsTheTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, eve := startWithEve(t, config.DeadLetterTopic+"=dead", config.DeadLetterCopy+"=false")
		eve.configure(config.DeadLetterCopy + "=true")
		c.rejectAndAwaitStall(config.DeadLetterCopy)
		c.configure(config.DeadLetterTopic + "=dead")
		c.awaitLag(0)
		c.expectLetters(1)
	})
}

func TestAlterConfigsStoresItsSetter(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, eve := startWithEve(t)
		configs := []kmsg.AlterConfigsRequestResourceConfig{
			{Name: config.DeadLetterTopic, Value: new("dead")}, {Name: "share.auto.offset.reset", Value: new("earliest")},
		}
		for _, broker := range eve.Client.SeedBrokers() { // each responds only once it has applied the change
			resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: configs}
			resp, err := (&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}).RequestWith(c.ctx, broker)
			c.Must(err)
			c.Must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
		}
		c.rejectAndAwaitStall(config.DeadLetterTopic)
	})
}

func TestLetterTopicIsCreatedAndWrittenWithItsSettersRights(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, eve := startWithEve(t)
		adm := kadm.NewClient(c.Client)
		right := func(op kadm.ACLOperation, topic string) *kadm.ACLBuilder {
			return kadm.NewACLs().Allow("User:eve").AllowHosts("*").Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
		}
		grant := func(op kadm.ACLOperation, topic string) {
			_, err := adm.CreateACLs(c.ctx, right(op, topic))
			c.Must(err)
		}
		grant(kadm.OpRead, topic)
		_, err := adm.DeleteTopic(c.ctx, "dead")
		c.Must(err)
		c.Must(c.alter(admin.ClusterResource, "", "errors.deadletterqueue.auto.create.topics.enable", "true"))
		eve.configure(config.DeadLetterTopic + "=dead")
		c.Produce(numbered(1, 1)...)
		c.work(c.worker(), 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		c.awaitFinding(group, `"User:eve", who named it, may not create it`)
		_, err = adm.DeleteACLs(c.ctx, right(kadm.OpWrite, "dead"))
		c.Must(err)
		grant(kadm.OpCreate, "dead")
		c.awaitFinding(group, `"User:eve", who named it, may not write to it`)
		grant(kadm.OpWrite, "dead")
		c.awaitLag(0)
	})
}
