package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/test/harness/virtual"
)

// readAudit reads the topic __audit until there is an event with each of the wanted texts.
func readAudit(t *testing.T, cl *kgo.Client, want []string) (texts []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	seen := make(map[string]bool)
	for slices.ContainsFunc(want, func(w string) bool { return !slices.Contains(texts, w) }) {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if seen[string(r.Value)] { // a retried write; an event that is recorded twice differs in its time
				return
			}
			seen[string(r.Value)] = true
			var e audit.Event
			if err := json.Unmarshal(r.Value, &e); err != nil {
				t.Fatal(err)
			}
			if e.API != "" && (e.Principal != "User:ANONYMOUS" || !e.Address.IsLoopback() || e.Listener == "") {
				t.Errorf("event lacks its client: %s", r.Value)
			}
			texts = append(texts, strings.TrimSpace(fmt.Sprintf("%d %s %s %s [%s] %s", e.Node, e.Outcome, e.Operation, e.Resource, e.Detail, e.Error)))
		})
		if ctx.Err() != nil {
			t.Fatalf("got:\n%s\nwant:\n%s", strings.Join(texts, "\n"), strings.Join(want, "\n"))
		}
	}
	return texts
}

// The topic has one replica, so one broker appends to it, and the other and the controller produce.
func TestAuditTopicHasEachChangeOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(secret, []byte(peer.NewSecret().Text()), 0o600); err != nil {
			t.Fatal(err)
		}
		s := newSplit(t, 1, "audit.topic", "__audit", "offsets.topic.replication.factor", "1",
			"cluster.secret.file", secret, "authorizer.class.name", config.StandardAuthorizer, "super.users", "User:ANONYMOUS")
		s.start(1, 11, 12)
		s.sees(11, 11, 12)
		ask := func(node int, req kmsg.Request) {
			t.Helper()
			if _, err := s.client(node).SeedBrokers()[0].Request(t.Context(), req); err != nil {
				t.Fatal(err)
			}
		}
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 2, ReplicationFactor: 1}}
		create.ValidateOnly = true
		ask(11, create)
		create.ValidateOnly = false
		ask(11, create)
		ask(12, create)
		ask(12, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("5")}}},
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "u", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "ssl.key.password", Value: new("hunter2")}}},
		}})
		ask(11, &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}})

		want := []string{
			"1 succeeded start node:1 []", "11 succeeded start node:11 []", "12 succeeded start node:12 []",
			"11 succeeded create topic:t [partitions=2, replication factor=1]",
			"12 failed create topic:t [partitions=2, replication factor=1] TOPIC_ALREADY_EXISTS",
			"12 succeeded alter-configs topic:t [retention.ms=5]",
			"12 failed alter-configs topic:u [ssl.key.password=[hidden]] INVALID_CONFIG",
			"11 succeeded delete topic:t []",
		}
		got := readAudit(t, s.client(11, kgo.ConsumeTopics("__audit"), kgo.MetadataMinAge(50*time.Millisecond)), want)
		if len(got) != len(want) {
			t.Errorf("got further events:\n%s", strings.Join(got, "\n"))
		}
	})
}

func TestAuditOfRecordsGroupsAndPartitions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 1, "audit.topic", "__audit", "offsets.topic.replication.factor", "1", "offsets.topic.num.partitions", "1")
		s.start(1, 11)
		s.create(11, "t", 1, 1)
		s.write(11, "t", 1, 1)
		ctx, adm := t.Context(), kadm.NewClient(s.client(11))
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 1, -1)
		must(adm.DeleteRecords(ctx, offsets))
		must(adm.CommitOffsets(ctx, "g", offsets))
		must(adm.DeleteOffsets(ctx, "g", offsets.TopicsSet()))
		must(adm.DeleteGroups(ctx, "nobody"))
		must(adm.UpdatePartitions(ctx, 2, "t"))
		must(adm.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: {11}}}))
		must(adm.AlterBrokerReplicaLogDirs(ctx, 11, kadm.AlterReplicaLogDirsReq{"/nowhere": offsets.TopicsSet()}))
		must(s.client(11).Request(ctx, &kmsg.UnregisterBrokerRequest{BrokerID: 99}))
		readAudit(t, s.client(11, kgo.ConsumeTopics("__audit"), kgo.MetadataMinAge(50*time.Millisecond)), []string{
			"11 succeeded delete-records topic:t [partition 0 before offset 1]",
			"11 succeeded delete-offsets group:g [t-0]",
			"11 failed delete group:nobody [] GROUP_ID_NOT_FOUND",
			"11 succeeded add-partitions topic:t [partitions=2]",
			"11 succeeded reassign topic:t [partition 0 to [11]]",
			"11 failed move-replica topic:t [partition 0 to /nowhere] LOG_DIR_NOT_FOUND",
			"11 failed unregister node:99 [] BROKER_ID_NOT_REGISTERED",
		})
	})
}
