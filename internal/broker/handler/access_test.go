package handler

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// What each API allows is compared with Apache Kafka in test/compat/oracle. These tests cover what a single
// exchange with a single node cannot show.

//go:generate go test -run TestEveryAPIDeclaresItsRights -rewrite

func TestEveryAPIDeclaresItsRights(t *testing.T) {
	const begin, end = "<!-- Generated from the registry of internal/broker/handler by go generate. -->\n", "\n## "
	table := "\n| API | needs |\n| --- | --- |\n"
	for _, a := range APIs() {
		if a.Rights == "" {
			t.Errorf("%s declares no Rights; check them with an access, and say which", a.Key.Name())
		}
		table += fmt.Sprintf("| %s | %s |\n", apiName(int16(a.Key)), a.Rights)
	}
	path := filepath.Join("..", "..", "..", "docs", "reference", "security.md")
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(page), begin)
	got, after, _ := strings.Cut(rest, end)
	if *rewrite {
		if err := os.WriteFile(path, []byte(before+begin+table+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != table {
		t.Error("docs/reference/security.md is not what the registry says; run go generate ./internal/broker/handler")
	}
}

var withAuthorizer = []string{"authorizer.class.name", config.StandardAuthorizer, "super.users", "User:root"}

func startSecured(t testing.TB) *broker {
	b := startBroker(t, withAuthorizer...)
	b.enableSecurity()
	return b
}

func (b *broker) enableSecurity() {
	b.apply(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.SecurityVersion})
}

// allowTopic returns the rule that lets the harness's clients do op on a topic.
func allowTopic(op acl.Operation, topic string) acl.Rule {
	return acl.Rule{
		Resource: acl.Topic, Pattern: acl.Literal, Name: topic,
		Principal: ids.Anonymous.String(), Host: acl.Wildcard, Operation: op, Permission: acl.Allow,
	}
}

func (b *broker) grant(op acl.Operation, topic string) {
	b.apply(&metadata.ACLRecord{Rule: allowTopic(op, topic)})
}

func (b *broker) revoke(op acl.Operation, topic string) {
	b.apply(&metadata.ACLRecord{Rule: allowTopic(op, topic), Remove: true})
}

func wantFetchDenied(t *testing.T, what string, resp *kmsg.FetchResponse) {
	t.Helper()
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions[0].RecordBatches) > 0 {
		t.Fatalf("%s: %+v", what, resp)
	}
	wantCode(t, what, resp.Topics[0].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed)
}

func TestRevocationReachesConnectionsAndSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		b.create("t", 1)
		b.grant(acl.Read, "t")
		b.grant(acl.Write, "t")
		c := b.dial()
		defer c.close()
		session := c.fetch(opening(fetchRequest("t", 0, 0))).SessionID
		if resp := c.fetch(incremental(session, 1)); len(resp.Topics) > 0 {
			t.Fatalf("an idle session has news: %+v", resp)
		}
		b.revoke(acl.Read, "t")
		wantFetchDenied(t, "an idle session", c.fetch(incremental(session, 2)))
		c.produce("t", values("x"))
		wantFetchDenied(t, "a session with records", c.fetch(incremental(session, 3)))
		b.grant(acl.Read, "t")
		if resp := c.fetch(incremental(session, 4)); len(resp.Topics[0].Partitions[0].RecordBatches) == 0 {
			t.Errorf("no records after a new grant: %+v", resp)
		}
		b.revoke(acl.Write, "t")
		wantCode(t, "produce", only(t, ask[*kmsg.ProduceResponse](c, produceRequest(9, 1, "t", values("y")))).ErrorCode, kerr.TopicAuthorizationFailed)
	})
}

func TestRevocationReachesAParkedFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		b.create("t", 1)
		b.grant(acl.Read, "t")
		b.grant(acl.Write, "t")
		reader, writer := b.dial(), b.dial()
		defer reader.close()
		defer writer.close()
		req := waiting(fetchRequest("t", 0, 0), time.Minute)
		reader.send(req)
		if synctest.Wait(); b.partition("t", 0).WatcherCount() == 0 {
			t.Fatal("the fetch does not park")
		}
		b.revoke(acl.Read, "t")
		writer.produce("t", values("secret"))
		wantFetchDenied(t, "a parked fetch", answer[*kmsg.FetchResponse](reader, req))
	})
}

func TestSpecialClientsObeyACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		b.create(config.OffsetsTopic, 1)
		c := b.dial()
		defer c.close()
		req := produceRequest(9, 1, config.OffsetsTopic, values("x"))
		c.id = adminClientID
		wantCode(t, adminClientID, only(t, ask[*kmsg.ProduceResponse](c, req)).ErrorCode, kerr.TopicAuthorizationFailed)

		b.grant(acl.Read, config.OffsetsTopic)
		asReplica := fetchRequest(config.OffsetsTopic, 0, 0)
		asReplica.ReplicaID = int32(otherNode)
		wantFetchDenied(t, "a client that claims to be a replica", c.fetch(asReplica))
	})
}

func TestAutoCreationIsAuthorizedAndNamesTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		asked := make(callers, 2)
		b.handlers.Controller = asked
		b.grant(acl.Describe, "denied")
		b.grant(acl.Describe, "allowed")
		b.grant(acl.Create, "allowed")
		c := b.dial()
		defer c.close()
		for topic, want := range map[string]*kerr.Error{"denied": kerr.TopicAuthorizationFailed, "allowed": kerr.UnknownTopicOrPartition} {
			req := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
			wantCode(t, topic, ask[*kmsg.MetadataResponse](c, req).Topics[0].ErrorCode, want)
		}
		b.handlers.creator.done.Wait()
		if len(asked) != 1 || (<-asked).Principal != ids.Anonymous {
			t.Error("the controller was not asked exactly once, for the client")
		}
	})
}

// The controller must not rely on the broker that forwards, which may lack the authorizer.
func TestTheControllerAuthorizesForwardedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, withAuthorizer...) // below metadata.SecurityVersion
		defer b.stop()
		asked := make(callers, 1)
		b.handlers.LocalController = asked
		node := b.dialControllerListener()
		create := func(topic string) kmsg.Request {
			return &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic}}}
		}
		as := func(user string, req kmsg.Request) kmsg.Request {
			return wire.WrapRequest(req, ids.Principal{Type: "User", Name: user}, false, netip.MustParseAddr("192.0.2.1"), "test")
		}
		reaches := func(req kmsg.Request) bool {
			if ask[kmsg.Response](node, req); len(asked) == 0 {
				return false
			}
			<-asked
			return true
		}
		for _, req := range []kmsg.Request{
			create("t"),
			&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}},
			&kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t"}}},
			&kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}},
			&kmsg.UpdateFeaturesRequest{Version: 1},
			&kmsg.CreateACLsRequest{Version: 3},
		} {
			if root, alice, bare := reaches(as("root", req)), reaches(as("alice", req)), reaches(req); !root || alice || bare {
				t.Errorf("%s is decided for a super user: %v, for another user: %v, without a principal: %v", kmsg.NameForKey(req.Key()), root, alice, bare)
			}
		}
		if internal := create(config.OffsetsTopic); !reaches(internal) || reaches(as("alice", internal)) {
			t.Error("an internal topic must be created for a broker, and not for a client")
		}
	})
}

func TestDenialsAreAuditedAndFilteringIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		var events bytes.Buffer // complete once the log is closed
		b.handlers.Audit = audit.New(slog.New(slog.NewJSONHandler(&events, nil)), 1)
		b.create("t", 3)
		c := b.dial()
		defer c.close()
		if all := ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 9}); len(all.Topics) > 0 || b.handlers.Denials() > 0 {
			t.Fatalf("a list shows %+v and counts as %d denials", all.Topics, b.handlers.Denials())
		}
		c.fetch(fetchRequest("t", 0, 0, 1, 2))
		b.handlers.Audit.Close()
		for _, want := range []string{`"principal":"User:ANONYMOUS"`, `"api":"Fetch"`, `"operation":"READ"`, `"resource":"topic:t"`} {
			if strings.Count(events.String(), want) != 1 {
				t.Errorf("want %s once in %s", want, &events)
			}
		}
		many := &kmsg.MetadataRequest{Version: 9}
		for i := range 2 * auditedMax {
			many.Topics = append(many.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint(i))})
		}
		if ask[*kmsg.MetadataResponse](c, many); b.handlers.Denials() != 1+auditedMax {
			t.Errorf("%d denials were counted", b.handlers.Denials())
		}
	})
}

func TestGrantsAreBounded(t *testing.T) {
	h := &Handlers{authorizer: &acl.Policy{AllowUnprotected: true}}
	g := &grants{access: &access{h: h}, byName: map[string]uint64{}}
	for i := range 20_000 {
		if err := g.check(acl.Write, acl.Topic, fmt.Sprint(i)); err != nil || len(g.byName) > grantsBytesMax/grantOverheadBytes {
			t.Fatalf("%d names are remembered; %v", len(g.byName), err)
		}
	}
}

// producerUnder returns a producer of 100-byte batches, to a broker with so many ACLs, or without an
// authorizer for none.
func producerUnder(t testing.TB, rules int, version int16) *exchanger {
	var settings []string
	if rules > 0 {
		settings = withAuthorizer
	}
	b := startBrokerOn(t, vfs.OS, t.TempDir(), settings...)
	t.Cleanup(b.stop)
	b.enableSecurity()
	req := produceRequest(version, 1, "orders", values(strings.Repeat("x", 100)))
	req.Topics[0].TopicID = b.create("orders", 1, "ack.durability", "os")
	records := []metadata.Record{&metadata.ACLRecord{Rule: allowTopic(acl.Write, "orders")}}
	for i := 1; i < rules; i++ {
		r := allowTopic(acl.Write, fmt.Sprint("orders-", i/10))
		if r.Principal = fmt.Sprint("User:", i); i%2 == 0 {
			r.Pattern = acl.Prefixed
		}
		records = append(records, &metadata.ACLRecord{Rule: r})
	}
	b.apply(records...)
	c := b.dial()
	t.Cleanup(c.close)
	wantCode(t, "produce", only(t, ask[*kmsg.ProduceResponse](c, req)).ErrorCode, nil)
	return c.exchanger(req)
}

func TestAuthorizedProduceAllocatesNothing(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector allocates")
	}
	for _, version := range []int16{9, 13} {
		if n := testing.AllocsPerRun(2000, producerUnder(t, 100, version).once); n > 0 {
			t.Errorf("v%d: %v allocations a batch", version, n)
		}
	}
}

// BenchmarkAuthorizedProduce alternates between a broker without an authorizer and one with 10,000
// ACLs, so that both see the same load on the machine, and reports the first decile of
// each: the rounds that nothing has interrupted.
func BenchmarkAuthorizedProduce(b *testing.B) {
	const round = 20
	for _, version := range []int16{9, 13} {
		b.Run(fmt.Sprint("v", version), func(b *testing.B) {
			producers := []*exchanger{producerUnder(b, 0, version), producerUnder(b, 10_000, version)}
			var times [2][]float64
			for b.Loop() {
				for i, p := range producers {
					start := time.Now()
					for range round {
						p.once()
					}
					times[i] = append(times[i], float64(time.Since(start))/round)
				}
			}
			decile := func(all []float64) float64 { slices.Sort(all); return all[len(all)/10] }
			open, secured := decile(times[0]), decile(times[1])
			b.ReportMetric(open, "open-ns/request")
			b.ReportMetric(secured, "acls-ns/request")
			b.ReportMetric(100*(secured/open-1), "%cost")
		})
	}
}
