package services

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// An insightFixture asks an API about a cluster, as one of its users.
type insightFixture struct {
	*testing.T
	cluster *testcluster.Cluster
	api     *api.API
	user    string
}

var withHistory = embedded.Config("http.listener", "127.0.0.1:0")

func newInsightFixture(t *testing.T, user string, cfg api.Config, opts ...embedded.Option) insightFixture {
	f := insightFixture{t, testcluster.Start(t, opts...).As(user), api.New(cfg), user}
	t.Cleanup(f.api.Close)
	return f
}

func (f insightFixture) as(user string) insightFixture {
	f.user, f.cluster = user, f.cluster.As(user)
	return f
}

func (f insightFixture) get(path string) *httptest.ResponseRecorder {
	caller := &api.Caller{Key: f.user, Kafka: f.cluster.ClientOptions(f.user), Anonymous: http.DefaultTransport, Transport: http.DefaultTransport}
	w := httptest.NewRecorder()
	f.api.ServeHTTP(w, httptest.NewRequestWithContext(api.WithCaller(f.Context(), caller), http.MethodGet, api.Prefix+path, nil))
	return w
}

// awaitBody repeats a GET until its response is as wanted.
func awaitBody[T any](f insightFixture, path string, wanted func(*T) bool) *T {
	f.Helper()
	var body *T
	wait.For(f, "GET "+path, func() error {
		w := f.get(path)
		body = new(T)
		if w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), body) != nil || !wanted(body) {
			return fmt.Errorf("%d %s", w.Code, w.Body)
		}
		return nil
	})
	return body
}

// produce writes n records, in turn to the first partitions of a topic.
func (f insightFixture) produce(clientID, topic string, partitions, n int) {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: []byte("v")}
	}
	f.cluster.Must(f.cluster.NewClient(kgo.ClientID(clientID), kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(f.Context(), records...).FirstErr())
}

func (f insightFixture) commit(group, topic string, partitions int32, at int64) {
	var offsets kadm.Offsets
	for p := range partitions {
		offsets.AddOffset(topic, p, at, -1)
	}
	f.cluster.Must(kadm.NewClient(f.cluster.Client).CommitAllOffsets(f.Context(), group, offsets))
}

// takeFromQueue has a queue with a dead-letter topic acquire the records of a topic, and finish none.
func (f insightFixture) takeFromQueue(queue, topic, deadLetters string) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: queue,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: admin.DeadLetterTopicConfig, Value: &deadLetters},
		}}}
	resp, err := req.RequestWith(f.Context(), f.cluster.Client)
	f.cluster.Must(err)
	f.cluster.Must(admin.ResponseError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage))
	f.poll(f.cluster.NewClient(kgo.ShareGroup(queue), kgo.ConsumeTopics(topic)))
}

func (f insightFixture) poll(client *kgo.Client) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	f.cluster.Must(client.PollFetches(ctx).Err())
}

func endsWith(s admin.Series, v float64) bool {
	return len(s) > 0 && s[len(s)-1] != nil && *s[len(s)-1] == v
}

func everPositive(s admin.Series) bool {
	return slices.ContainsFunc(s, func(v *float64) bool { return v != nil && *v > 0 })
}

func TestHistoryOfThreeBrokers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newInsightFixture(t, "", api.Config{}, embedded.Nodes(3), withHistory, embedded.Topic("orders", 3), embedded.Topic("idle", 1))
		awaitBody(f, "/history", func(h *admin.History) bool { return len(h.TimesMs) > 0 })
		f.produce("shop", "orders", 3, 30)
		f.commit("billing", "orders", 3, 4)
		f.poll(f.cluster.NewClient(kgo.ConsumeTopics("orders")))

		awaitBody(f, "/history", func(h *admin.History) bool {
			s := h.Series
			return h.Source == "brokers" && endsWith(s.Lag, 18) && everPositive(s.RecordsIn) && everPositive(s.BytesOut) && everPositive(s.ProduceP99Ms)
		})
		awaitBody(f, "/groups/billing/history", func(h *admin.History) bool {
			return h.Source == "brokers" && endsWith(h.Series.Lag, 18) && everPositive(h.Series.LagSeconds) && h.Series.RecordsIn == nil
		})
		awaitBody(f, "/topics/orders/history", func(h *admin.History) bool { return h.Source == "brokers" && everPositive(h.Series.BytesIn) })
		awaitBody(f, "/topics/idle/history", func(h *admin.History) bool {
			return h.Source == "brokers" && endsWith(h.Series.RecordsIn, 0) && !everPositive(h.Series.RecordsIn)
		})
		for _, path := range []string{"/topics/none/history", "/groups/none/history", "/flow?topic=none"} {
			if w := f.get(path); w.Code != http.StatusNotFound {
				t.Errorf("GET %s: %d %s", path, w.Code, w.Body)
			}
		}

		f.cluster.Must(f.cluster.Stop(3))
		namesIt := func(warnings []string) bool { return strings.Contains(strings.Join(warnings, "\n"), "broker 3 ") }
		awaitBody(f, "/history", func(h *admin.History) bool { return h.Source == "brokers" && len(h.TimesMs) > 0 && namesIt(h.Warnings) })
		awaitBody(f, "/flow", func(flow *admin.Flow) bool { return namesIt(flow.Warnings) })
	})
}

func TestHistoryWithoutThatOfBrokers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newInsightFixture(t, "", api.Config{}, embedded.Topic("orders", 1))
		f.produce("shop", "orders", 1, 10)
		f.commit("billing", "orders", 1, 4)
		for _, path := range []string{"/history", "/groups/billing/history"} {
			awaitBody(f, path, func(h *admin.History) bool { return h.Source == "console" && endsWith(h.Series.Lag, 6) })
		}
		if body := f.get("/topics/orders/history").Body.String(); !strings.Contains(body, `"series":{"records_in":[null]},"warnings":[]`) {
			t.Errorf("the first sample of a topic: %s", body)
		}
	})
}

func TestLastRebalance(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newInsightFixture(t, "", api.Config{}, embedded.Topic("orders", 1))
		f.commit("simple", "orders", 1, 0)
		awaitBody(f, "/groups/simple", func(g *admin.Group) bool { return g.LastRebalance == nil })
		began := time.Now().UnixMilli()
		for kind, opts := range map[string][]kgo.Opt{
			"classic":  {kgo.ConsumerGroup("classic")},
			"consumer": {kgo.ConsumerGroup("consumer"), kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer()},
			"share":    {kgo.ShareGroup("share")},
		} {
			client := f.cluster.NewClient(append(opts, kgo.ConsumeTopics("orders"))...)
			g := awaitBody(f, "/groups/"+kind, func(g *admin.Group) bool { return len(g.Members) == 1 && g.LastRebalance != nil })
			if g.Type != kind || g.LastRebalance.TimeMs < began || kind != "share" && !strings.HasPrefix(g.LastRebalance.Reason, "new member "+g.Members[0].ID+" joined") {
				t.Errorf("%s group after a join: type %s, %+v", kind, g.Type, g.LastRebalance)
			}
			client.Close()
			awaitBody(f, "/groups/"+kind, func(after *admin.Group) bool {
				return strings.Contains(after.LastRebalance.Reason, g.Members[0].ID) && strings.Contains(after.LastRebalance.Reason, "left")
			})
		}
	})
}

// edgesOf lists the edges of a flow.
func edgesOf(flow *admin.Flow) string {
	var edges []string
	for _, e := range flow.Edges {
		edges = append(edges, e.From+" > "+e.To)
	}
	return strings.Join(edges, ", ")
}

func TestFlowOfAShop(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		connect := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, map[string]string{
				"/connectors":                `{"to/s3": {"status": {"type": "sink", "connector": {"state": "RUNNING"}, "tasks": [{"state": "FAILED"}]}}}`,
				"/connectors/to%2Fs3/topics": `{"to/s3": {"topics": ["orders"]}}`,
			}[r.URL.EscapedPath()])
		}))
		f := newInsightFixture(t, "", api.Config{ConnectURL: connect.URL}, withHistory, embedded.Topic("orders", 1), embedded.Topic("dlq.mail", 1))
		f.produce("shop", "orders", 1, 10)
		f.produce("moldau-console", "dlq.mail", 1, 1)
		f.commit("billing", "orders", 1, 4)
		f.commit("connect-to/s3", "orders", 1, 9)
		f.takeFromQueue("mail", "orders", "dlq.mail")
		flow := awaitBody(f, "/flow", func(flow *admin.Flow) bool {
			return flow.Nodes[len(flow.Nodes)-1].RecordsPerSecond != nil && len(flow.Warnings) == 0 && edgesOf(flow) == "producer:shop > topic:orders, "+
				"queue:mail > topic:dlq.mail, topic:orders > group:billing, topic:orders > queue:mail, topic:orders > sink_connector:to%2Fs3"
		})
		if billing, sink := flow.Nodes[0], flow.Nodes[3]; *billing.Lag != 6 || sink.State != "FAILED" || *sink.Lag != 1 {
			t.Errorf("nodes: %+v", flow.Nodes)
		}
		awaitBody(f, "/groups/mail/history", func(h *admin.History) bool { return h.Source == "brokers" && endsWith(h.Series.Lag, 10) })
		awaitBody(f, "/cluster/health", func(h *admin.Health) bool {
			return h.Healthy && slices.ContainsFunc(h.Findings, func(f admin.Finding) bool {
				return f.Severity == admin.CheckProblem && *f.Subject == admin.Subject{Kind: "connector", Name: "to/s3"}
			})
		})

		connect.Close()
		awaitBody(f, "/flow", func(flow *admin.Flow) bool {
			return len(flow.Warnings) == 1 && strings.Contains(edgesOf(flow), "topic:orders > group:connect-to%2Fs3")
		})
	})
}

func TestInsightFollowsACLs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		root := newInsightFixture(t, "root", api.Config{}, withHistory, embedded.Topic("open", 1), embedded.Topic("secret", 1),
			embedded.User("root", "p"), embedded.Allow("root", "cluster", "All"), embedded.Allow("root", "topic:*", "All"), embedded.Allow("root", "group:*", "All"),
			embedded.User("guest", "p"), embedded.Allow("guest", "topic:open", "Describe"), embedded.Allow("guest", "group:open", "Describe"),
			embedded.User("operator", "p"), embedded.Allow("operator", "cluster", "Describe"))
		root.produce("open", "open", 1, 2)
		root.produce("secret", "secret", 1, 100)
		root.commit("open", "open", 1, 1)
		root.commit("secret", "secret", 1, 1)
		for _, group := range []string{"open", "secret"} {
			root.poll(root.cluster.NewClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics("secret", "open"), kgo.DisableAutoCommit()))
		}
		awaitBody(root, "/history", func(h *admin.History) bool { return endsWith(h.Series.Lag, 100) })
		awaitBody(root, "/flow", func(flow *admin.Flow) bool {
			return strings.Contains(edgesOf(flow), "producer:secret:User%3Aroot > topic:secret")
		})

		guest := root.as("guest")
		awaitBody(guest, "/flow", func(flow *admin.Flow) bool {
			return edgesOf(flow) == "producer:open > topic:open, topic:open > group:open" && len(flow.Nodes) == 3 && len(flow.Warnings) == 0
		})
		awaitBody(guest, "/history", func(h *admin.History) bool {
			return h.Source == "console" && endsWith(h.Series.Lag, 1) && len(h.Warnings) == 0
		})
		awaitBody(guest, "/topics/open/history", func(h *admin.History) bool { return h.Source == "brokers" })
		for _, path := range []string{"/topics/secret/history", "/groups/secret/history", "/flow?topic=secret"} {
			if w := guest.get(path); w.Code != http.StatusForbidden {
				t.Errorf("GET %s: %d %s", path, w.Code, w.Body)
			}
		}
		checkBrokerWithholds(guest, root.as("operator"))
	})
}

// checkBrokerWithholds asks without the API, whose own checks would hide a leak.
func checkBrokerWithholds(guest, operator insightFixture) {
	client := guest.cluster.Client
	for _, q := range []wire.HistoryQuery{{Scope: wire.HistoryOfBroker}, {Scope: wire.HistoryOfTopic, Name: "secret"}, {Scope: wire.HistoryOfGroup, Name: "secret"}} {
		req := kmsg.NewPtrDescribeClusterRequest()
		q.Attach(&req.UnknownTags)
		wire.AskActivity(&req.UnknownTags)
		resp, err := req.RequestWith(guest.Context(), client)
		guest.cluster.Must(err)
		activity := fmt.Sprint(wire.AttachedActivity(&resp.UnknownTags))
		if wire.AttachedHistory(&resp.UnknownTags) != nil || strings.Contains(activity, "secret") || strings.Contains(activity, "root") {
			guest.Errorf("%+v: got a history, or too much in %s", q, activity)
		}
	}
	req := kmsg.NewPtrListGroupsRequest()
	wire.AskRebalances(&req.UnknownTags)
	resp, err := req.RequestWith(operator.Context(), operator.cluster.Client)
	operator.cluster.Must(err)
	if len(resp.Groups) != 2 || resp.Groups[0].UnknownTags.Len()+resp.Groups[1].UnknownTags.Len() > 0 {
		operator.Errorf("groups that may be listed but not described: %+v", resp.Groups)
	}
}
