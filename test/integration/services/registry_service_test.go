package services

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/registry"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func awaitMembers(t *testing.T, cluster *testcluster.Cluster, group string, n int) {
	t.Helper()
	wait.NoError(t, func() error {
		groups, err := cluster.Admin.DescribeGroups(t.Context(), group)
		if g := groups[group]; g.State != "Stable" || len(g.Members) != n {
			return fmt.Errorf("group %s: %+v, %v; want %d members", group, g, err, n)
		}
		return nil
	})
}

func TestFollowersForwardAndReadEachOthersWrites(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t)
		first, a := startPlain(t, cluster, "s")
		awaitMembers(t, cluster, "s", 1)
		_, b := startPlain(t, cluster, "s")
		for i := 1; i <= 20; i += 2 {
			a.expect(fmt.Sprintf("POST /subjects/s%d/versions %s", i, schemaBody(avroRecord(fmt.Sprint("R", i)))), hasID(i))
			b.expect(fmt.Sprint("GET /schemas/ids/", i), hasID(i))
			b.expect(fmt.Sprintf("POST /subjects/s%d/versions %s", i+1, schemaBody(avroRecord(fmt.Sprint("R", i+1)))), hasID(i+1))
			b.expect("GET /subjects", fmt.Sprintf(`"s%d"`, i+1))
		}
		b.expect("GET /metrics", "moldau_registry_writer 0", "moldau_registry_schemas 20")
		cluster.Must(first.Stop(t.Context()))
		b.expect("POST /subjects/last/versions "+schemaBody(order1), hasID(21))
	})
}

type slowFetches struct{}

func (slowFetches) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	time.Sleep(20 * time.Millisecond)
}

// A broker rejects records for good if the list of an id lacks their subject.
func TestAFollowerListsAllSubjectsOfAnID(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t)
		_, a := startPlain(t, cluster, "s")
		awaitMembers(t, cluster, "s", 1)
		_, b := startInstance(t, registry.Config{Client: append(cluster.ClientOptions(""), kgo.WithHooks(slowFetches{})), Topic: "s", Group: "s"})
		for i, list := range []string{"subjects", "subjects", "versions"} {
			a.expect(fmt.Sprintf("POST /subjects/s%d/versions %s", i, schemaBody(order1)), hasID(1))
			b.expect("GET /schemas/ids/1/"+list, fmt.Sprintf(`"s%d"`, i))
		}
	})
}

// The brokers would complete the join only after the test's patience.
func TestALoneInstanceWritesBeforeItHasJoined(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Config("group.initial.rebalance.delay.ms", "600000"))
		_, c := startInstance(t, registry.Config{Client: cluster.ClientOptions(""), SessionTimeout: 10 * time.Minute})
		c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
	})
}

func TestStartFailsClearly(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Topic("wide", 2, "cleanup.policy=compact"), embedded.Topic("expiring", 1))
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.ProtocolType, join.InstanceID = "confluent", "sr", new("instance")
		join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.Protocols = 600_000, 600_000, []kmsg.JoinGroupRequestProtocol{{Name: "v0"}}
		if resp, err := join.RequestWith(t.Context(), cluster.Client); err != nil || resp.ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		for name, want := range map[string]string{"wide": "needs exactly one", "expiring": "set cleanup.policy=compact", "confluent": "Confluent Schema Registry"} {
			s, c := startPlain(t, cluster, name)
			select {
			case err := <-s.Failed():
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%s: %v; want %q", name, err, want)
				}
			case <-time.After(patience):
				t.Fatalf("%s: the registry did not fail", name)
			}
			c.expect("POST /subjects/o/versions "+schemaBody(order1), "503", want)
			c.expect("GET /readyz", "503")
		}
	})
}

func TestAMirroredTopicIsServed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Topic("m", 1, "cleanup.policy=compact"))
		version := func(subject string, id int, fields, text string) [2]string {
			quoted, _ := json.Marshal(text)
			return [2]string{
				fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject),
				fmt.Sprintf(`{"subject":%q,"version":1,"id":%d,%s"schema":%s,"deleted":false,"offset":3,"future":{}}`, subject, id, fields, quoted),
			}
		}
		const proto = `"schemaType":"PROTOBUF"`
		for _, r := range [][2]string{
			{`{"keytype":"NOOP","magic":0}`, "-"}, {`{"keytype":"ASSOC","magic":0}`, `{}`}, {"not JSON", "x"},
			{`{"keytype":"CONFIG","subject":null,"magic":0}`, `{"compatibilityLevel":"FULL"}`},
			version("p", 100001, proto+",", "syntax = \"proto3\";\n\n\nmessage   M {\n    int32 a = 1;\n}\n"),
			version("odd", 100002, "", "what no parser takes"),
			version("gone", 100003, "", order1),
			{`{"keytype":"DELETE_SUBJECT","subject":"gone","magic":0}`, `{"subject":"gone","version":1}`},
			{`{"keytype":"CLEAR_SUBJECT","subject":"gone","magic":0}`, `{"subject":"gone"}`},
		} {
			cluster.Produce(&kgo.Record{Topic: "m", Key: []byte(r[0]), Value: []byte(r[1])})
		}
		_, c := startPlain(t, cluster, "m")
		c.expect("GET /subjects?deleted=true", `=["odd","p"]`)
		c.expect("GET /config", "FULL")
		same := schemaBody(`syntax = "proto3"; message M { int32 a = 1; }`, proto)
		for _, path := range []string{"p", "p/versions", "p?normalize=true", "other/versions"} {
			c.expect("POST /subjects/"+path+" "+same, hasID(100001))
		}
		c.expect("GET /schemas/ids/100002/schema", "=what no parser takes")
		c.expect("POST /subjects/odd/versions "+schemaBody("what no parser takes"), hasID(100002))
		c.expect("POST /subjects/odd/versions "+schemaBody(order1), errorCode(40901), "cannot be parsed")
		c.expect("POST /subjects/new/versions "+schemaBody(order1), hasID(100004))
		// The topic has the brokers' max.message.bytes.
		c.expect("POST /subjects/big/versions "+schemaBody(`{"type":"string","note":"`+strings.Repeat("x", 2<<20)+`"}`), errorCode(42209))
		c.expect("POST /subjects/new/versions "+schemaBody(order2), hasID(100005))
	})
}

func TestAnotherSiteIsRejected(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s, c := startInstance(t, registry.Config{OnDemand: true})
		for _, change := range []func(*http.Request){
			func(r *http.Request) { r.Host = "rebound.example" },
			func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") },
		} {
			req, _ := http.NewRequestWithContext(context.Background(), http.MethodDelete, s.URL()+"/subjects/o", nil)
			change(req)
			resp, err := c.http.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			if resp.Body.Close(); resp.StatusCode != http.StatusForbidden {
				t.Errorf("status %s; want 403", resp.Status)
			}
		}
	})
}
