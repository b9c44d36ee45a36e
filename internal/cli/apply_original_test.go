package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/connectcmd"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/wait"
)

// newOriginal returns a cluster that uses every kind, and was set up without apply.
func newOriginal(t *testing.T) *site {
	source := newSite(t, embedded.Topic("clicks", 2))
	s := newSite(t, embedded.User("shop", secret+"-shop"), embedded.Allow("shop", "topic:ord*", "Read", "Write"),
		embedded.Topic("orders", 3, "retention.ms=86400000", "schema.value.validation=id"), embedded.Topic("dead", 1)).startWorker()
	adm := s.Admin
	_, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("2000000")}})
	testclient.Must(t, err)
	_, err = adm.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("shop")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
	}})
	testclient.Must(t, err)
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // in place of a random password
		_, err = adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "moldau-embedded", Mechanism: mechanism, Iterations: 4096, Password: secret + "-own"}})
		testclient.Must(t, err)
	}
	s.run(0, "queue", "config", "mailer", "share.retry.backoff=1s,10s", "errors.deadletterqueue.topic.name=dead")
	s.fillRegistry()
	login := s.write("east.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password="+secret+"-admin\n")
	s.run(0, "link", "create", "east", "--source", source.Addrs()[0], "--source-config", login, "--topics", "click.*", "--prefix", "east.",
		"--no-acls", "--exclude-groups", "test-.*", "--throttle", "5MB", "--topic-config", "segment.ms=1h")
	s.run(0, "link", "pause", "east")
	s.run(0, "table", "create", "east.clicks", "--value-format", "json", "--interval", "90s", "--dead-letters", "dead", "--set", "errors.log.enable=true", "--wait", "0")
	s.run(0, "connect", "pause", "table-east_clicks")
	s.run(0, "connect", "create", "name=hook", "connector.class=HttpSink", "topics=orders", "--state", "stopped", "auth.type=BEARER", "bearer.token=${env:ONE}",
		"http.api.url="+receiver(t)+"/${topic}?token="+secret+"-token", "headers=X-Key:"+secret+"-header")
	return s
}

// fillRegistry leaves a gap in the ids, an incompatible history, and a subject that refers to one after it.
func (s *site) fillRegistry() {
	for _, r := range [][3]string{
		{"PUT", "/config", `{"compatibility": "NONE"}`},
		{"POST", "/subjects/gap/versions", `{"schema": "\"long\""}`},
		{"DELETE", "/subjects/gap"},
		{"DELETE", "/subjects/gap?permanent=true"},
		{"POST", "/subjects/person/versions", `{"schema": "{\"type\":\"fixed\",\"name\":\"P\",\"size\":1}", "metadata": {"properties": {"key": "` + secret + `-property"}, "sensitive": ["key"]}}`},
		{"POST", "/subjects/orders-value/versions", `{"schema": "\"int\""}`},
		{"POST", "/subjects/orders-value/versions", `{"schema": "[\"null\",\"P\"]", "references": [{"name": "P", "subject": "person", "version": 1}]}`},
		{"DELETE", "/subjects/orders-value/versions/1"},
		{"POST", "/subjects/:.test:a%2F%D1%8F.proto/versions", `{"schemaType": "PROTOBUF", "schema": "syntax = \"proto3\"; message M { map<string, int32> n = 1; }"}`},
		{"PUT", "/config/orders-value", `{"normalize": true}`},
		{"PUT", "/config/old-value", `{"alias": "orders-value"}`},
		{"PUT", "/mode/person", `{"mode": "READONLY"}`},
		{"PUT", "/mode/:.test:", `{"mode": "READONLY"}`},
		{"PUT", "/config", `{"compatibility": "FULL_TRANSITIVE"}`},
	} {
		s.call(r[0], s.registry+r[1], r[2])
	}
}

// facts reads a cluster without the code of export and diff.
func (s *site) facts() []string {
	facts := slices.Concat(s.brokerFacts(), s.registryFacts())
	for key, value := range s.connectRecords() {
		facts = append(facts, key+" "+value)
	}
	var link struct{ State, Security, Spec json.RawMessage }
	s.Must(json.Unmarshal([]byte(s.run(0, "link", "status", "east", "-o", "json").stdout), &link))
	if len(link.Spec) == 0 {
		s.t.Fatal("the status has no definition of the link")
	}
	s.as("shop").run(0, "topic", "ls").has("orders")
	return append(facts, fmt.Sprintf("link %s", link))
}

func (s *site) brokerFacts() (facts []string) {
	ctx, client := s.t.Context(), s.NewClient()
	defer client.Close()
	adm := kadm.NewClient(client)
	topics, err := adm.ListTopics(ctx)
	s.Must(err)
	configs := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker}, {ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "mailer"},
	}}
	for name, topic := range topics {
		facts = append(facts, fmt.Sprintln("topic", name, len(topic.Partitions), topic.Partitions.NumReplicas()))
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	described, err := configs.RequestWith(ctx, client)
	s.Must(err)
	acls, err := (&kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}).RequestWith(ctx, client)
	s.Must(err)
	quotas, err := adm.DescribeClientQuotas(ctx, false, nil)
	s.Must(err)
	users, err := adm.DescribeUserSCRAMs(ctx)
	s.Must(err)
	add := func(values ...any) {
		text, err := json.Marshal(values)
		s.Must(err)
		facts = append(facts, string(text))
	}
	for _, r := range described.Resources {
		for _, c := range r.Configs {
			add(r.ResourceName, c.Name, c.Value, c.Source)
		}
	}
	for _, r := range acls.Resources {
		for _, acl := range r.ACLs {
			add(r.ResourceType, r.ResourceName, r.ResourcePatternType, acl)
		}
	}
	add(quotas, users)
	return facts
}

var timestamp = regexp.MustCompile(`"ts":\d+`)

func (s *site) registryFacts() []string {
	facts := []string{timestamp.ReplaceAllString(s.call("GET", s.registry+"/schemas?deleted=true&subjectPrefix=:*:", "").all, "")}
	for _, scope := range []string{"", "person", "orders-value", "old-value", ":.test:", ":.test:a%2F%D1%8F.proto"} {
		for _, path := range []string{"/config/" + scope, "/mode/" + scope} {
			_, response := s.request("GET", s.registry+path, "")
			facts = append(facts, path+" "+response)
		}
	}
	return facts
}

// connectRecords returns the configs and target states in the worker's topic, which has the secrets unmasked.
func (s *site) connectRecords() map[string]string {
	client := s.NewClient(kgo.ConsumeTopics(connectcmd.DevConfigTopic), kgo.KeepControlRecords())
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(s.t.Context(), connectcmd.DevConfigTopic)
	s.Must(err)
	records := make(map[string]string)
	for next := int64(0); next < ends[connectcmd.DevConfigTopic][0].Offset; {
		fetches := client.PollFetches(s.t.Context())
		s.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			next = r.Offset + 1
			records[string(r.Key)] = string(r.Value)
		}
	}
	maps.DeleteFunc(records, func(key, _ string) bool {
		return !strings.HasPrefix(key, "connector-") && !strings.HasPrefix(key, "target-state-")
	})
	if len(records) == 0 {
		s.t.Fatal("the worker's topic has no connector")
	}
	return records
}

// awaitFacts waits because a broker learns of a change after it is acknowledged.
func (s *site) awaitFacts(want []string) {
	s.t.Helper()
	without := func(a, b []string) []string {
		return slices.DeleteFunc(slices.Clone(a), func(fact string) bool { return slices.Contains(b, fact) })
	}
	wait.NoError(s.t, func() error {
		got := s.facts()
		if missing, extra := without(want, got), without(got, want); len(missing)+len(extra) > 0 {
			return fmt.Errorf("the copy lacks %s\nand has %s", missing, extra)
		}
		return nil
	})
}
