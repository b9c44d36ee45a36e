package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func (s *site) trim(topic string, partition int32, before int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, partition, before, -1)
	deleted, err := s.Admin.DeleteRecords(s.t.Context(), offsets)
	return errors.Join(err, deleted.Error())
}

func (s *site) setConfig(topic, name string, value *string) {
	s.t.Helper()
	change := kadm.AlterConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kadm.DeleteConfig
	}
	results, err := s.Admin.AlterTopicConfigs(s.t.Context(), []kadm.AlterConfig{change}, topic)
	testclient.Must(s.t, err)
	testclient.Must(s.t, results[0].Err)
}

func (s *site) awaitConfig(topic, name, want string) {
	s.t.Helper()
	wait.For(s.t, name+"="+want, func() error {
		described, err := s.Admin.DescribeTopicConfigs(s.t.Context(), topic)
		if err != nil {
			return err
		}
		for _, c := range described[0].Configs {
			if c.Key == name && c.MaybeValue() == want {
				return nil
			}
		}
		return fmt.Errorf("the configs are %v (%v)", described[0].Configs, described[0].Err)
	})
}

func TestCopyKeepsOffsetsTransactionsAndStarts(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("orders", 4))
		target := newSite(t, embedded.Nodes(3))
		write(t, source.NewClient(kgo.ProducerBatchCompression(kgo.ZstdCompression())), "orders", 0, "a", "b", "c")
		write(t, source.Client, "orders", 1, "gone", "kept")
		write(t, source.Client, "orders", 2, "gone", "too")
		testclient.Must(t, source.trim("orders", 1, 1))
		testclient.Must(t, source.trim("orders", 2, 2))
		committed, aborted, open := source.begin("committed"), source.begin("aborted"), source.begin("open")
		write(t, aborted, "orders", 0, "aborted")
		write(t, committed, "orders", 0, "committed")
		end(t, aborted, kgo.TryAbort)
		write(t, open, "orders", 0, "open")
		end(t, committed, kgo.TryCommit)

		spec := specFor(source)
		spec.Replicas = 3
		target.link(spec)
		awaitSame(source, target, "orders")
		target.mustHave("orders", "0@0=a", "0@1=b", "0@2=c", "0@4=committed", "1@1=kept")

		for node := 1; node <= 3; node++ {
			testclient.Must(t, target.Crash(node))
			write(t, source.Client, "orders", 2, fmt.Sprint("while ", node, " is down"))
			testclient.Must(t, target.Restart(t.Context(), node))
			awaitSame(source, target, "orders")
		}
		end(t, open, kgo.TryCommit)
		testclient.Must(t, source.trim("orders", 0, 2))
		awaitSame(source, target, "orders")
		target.awaitStatus("no lag", func(s linkapi.Status) bool { return s.Lag == linkapi.Lag{} && s.Topics[0].State == linkapi.Copying })
	})
}

func TestTopicsPartitionsAndConfigsFollow(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Config("log.retention.ms", "999999999"), embedded.Topic("orders", 1, "segment.ms=7000000"),
			embedded.Topic("_private", 1), embedded.Topic("scratch", 1))
		target := newSite(t)
		spec := specFor(source)
		spec.Topics.Exclude = []string{"scr.*"}
		spec.TopicConfigs = map[string]string{"flush.messages": "5"}
		if status := target.link(spec); len(status.Topics) != 1 {
			t.Fatalf("the link has the topics %+v", status.Topics)
		}
		target.awaitConfig("orders", "retention.ms", "999999999")
		target.awaitConfig("orders", "segment.ms", "7000000")
		target.awaitConfig("orders", "flush.messages", "5")

		target.setConfig("orders", "segment.ms", new("8000000"))
		source.setConfig("orders", "max.message.bytes", new("2000000"))
		_, err := source.Admin.UpdatePartitions(t.Context(), 3, "orders")
		testclient.Must(t, err)
		_, err = source.Admin.CreateTopic(t.Context(), 2, 1, nil, "payments")
		testclient.Must(t, err)
		write(t, source.NewClient(), "orders", 2, "new partition")
		write(t, source.Client, "payments", 1, "new topic")
		awaitSame(source, target, "orders")
		awaitSame(source, target, "payments")
		target.awaitConfig("orders", "max.message.bytes", "2000000")
		target.awaitConfig("orders", "segment.ms", "8000000") // the source's has not changed

		source.setConfig("orders", "segment.ms", nil)
		target.awaitConfig("orders", "segment.ms", "604800000")
	})
}

func TestLinkedTopicsAreReadOnly(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
		open := source.begin("open")
		write(t, open, "orders", 0, "open")
		target.link(specFor(source))
		awaitSame(source, target, "orders")

		err := target.Client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
		grown, _ := target.Admin.UpdatePartitions(t.Context(), 2, "orders")
		for _, err := range []error{err, target.trim("orders", 0, 1), grown["orders"].Err} {
			if !errors.Is(err, kerr.PolicyViolation) {
				t.Errorf("got %v, want POLICY_VIOLATION", err)
			}
		}
		// The first producers of both clusters have the same id, so this marker could end the source's transaction.
		local := target.begin("local")
		if err := local.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("got %v, want POLICY_VIOLATION", err)
		}
		end(t, local, kgo.TryAbort)
		end(t, open, kgo.TryCommit)
		awaitSame(source, target, "orders")
		target.mustHave("orders", "0@0=open")
		_, err = target.try(linkapi.Command{Op: linkapi.OpRemove})
		mustSay(t, err, "read-only", "orders")
	})
}

func TestConsumerAheadOfTheCopyWaits(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
		write(t, source.Client, "orders", 0, "a")
		target.link(specFor(source))
		awaitSame(source, target, "orders")
		topics, err := target.Admin.ListTopics(t.Context(), "orders")
		testclient.Must(t, err)
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.FetchOffset = 5
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: topics["orders"].ID, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
		resp, err := req.RequestWith(t.Context(), target.Client)
		testclient.Must(t, err)
		if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != kerr.OffsetNotAvailable {
			t.Fatalf("got %v, want OFFSET_NOT_AVAILABLE", err)
		}
	})
}
