package services

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestAnyCluster(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		product := `"moldau"`
		if *externalBrokers != "" {
			product = `"kafka"`
		}
		got := s.until("/cluster", "controller", "1").has("product", product, "quorum/leader", "1", "brokers/0/state", `"up"`, "warnings", "[]").says("ALTER_CONFIGS")
		if got.at("brokers/0/disk_total_bytes") == "null" || got.at("features") == "{}" {
			t.Errorf("the disk or the features are missing: %s", got.text)
		}
		s.until("/cluster/health", "healthy", "true")
		s.get("/cluster/moves").has("moves", "[]")
		s.get("/acls").has("enabled", "false", "acls", "[]")
		s.want(409, "POST /acls", aclBody("TOPIC", "x", "User:x", "READ")).says("no authorizer")

		const config = "configs/name=log.cleaner.backoff.ms/"
		s.want(200, "PATCH /brokers/1/configs", `{"configs": {"log.cleaner.backoff.ms": "12345"}}`).has(config+"value", `"12345"`, config+"own", "true")
		s.want(200, "PATCH /brokers/1/configs", `{"configs": {"log.cleaner.backoff.ms": null}}`).has(config+"own", "false")
		s.want(422, "PATCH /brokers/1/configs", `{"configs": {"node.id": "7"}}`)
		s.want(404, "GET /brokers/7/configs", "")
		_, got = s.send("PATCH /brokers/1/configs", `{"configs": {"listener.name.plaintext.ssl.key.password": "hunter2"}}`)
		got.omits("hunter2")
		s.get("/brokers/1/configs").omits("hunter2").has("configs/name=ssl.key.password/sensitive", "true")
	})
}

func TestAnyTopics(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		s.fill("orders", "a", "b", "c")
		s.want(409, "POST /topics", `{"name": "orders"}`)
		s.want(201, "POST /topics", "\ufeff{\"name\": \"states\",\r\n\"configs\": {\"cleanup.policy\": \"compact\"}}").has("partitions", "1")
		s.get("/topics").has("topics/name=orders/records", "3", "topics/name=orders/partitions", "2", "topics/name=states/cleanup_policy", `"compact"`)
		s.get("/topics?details=false").has("topics/name=orders/records", "null", "topics/name=orders/bytes", "null", "topics/name=orders/replication_factor", "1")
		s.get("/topics/orders").has("partitions/0/end_offset", "3", "partitions/1/bytes", "0", "partitions/0/isr", "[1]").says("WRITE")

		const retention = "configs/name=retention.ms/"
		for _, value := range []string{"86400000", "86400001"} {
			s.want(200, "PATCH /topics/orders/configs", `{"configs": {"retention.ms": "`+value+`"}}`).has(retention+"value", strconv.Quote(value))
		}
		if got := s.get("/topics/orders/configs").has(retention+"type", `"LONG"`); got.at(retention+"documentation") == `""` {
			t.Error("retention.ms has no documentation")
		}
		s.get("/topics/orders/configs").omits(`"read_only":true`)
		s.want(422, "PATCH /topics/orders/configs", `{"configs": {"retention.ms": "soon"}}`).says("retention.ms")
		s.want(422, "PATCH /topics/orders/configs", `{"configs": {"retention.mx": null}}`).says("retention.mx")

		s.want(200, "POST /topics/orders/partitions", `{"count": 3}`)
		s.get("/topics/orders").has("partitions/2/partition", "2")
		s.want(422, "POST /topics/orders/partitions", `{"count": 1}`).says("cannot be removed")

		s.want(422, "POST /topics/orders/trim?dry_run=true", `{"before": "end"}`).says("query.dry_run")
		s.want(422, "POST /topics/orders/trim", `{"before": "end", "dry_run": null}`).says("dry_run is null")
		s.want(200, "POST /topics/orders/trim", `{"before": "end", "dry_run": true}`).has("partitions/0/to", "3")
		s.want(200, "POST /topics/orders/trim", `{"before": "2", "partitions": [0]}`).has("partitions/0/from", "0")
		s.get("/topics").has("topics/name=orders/records", "1")
		s.want(422, "POST /topics/orders/trim", `{"before": "99"}`).says("past the end")
		s.want(422, "POST /topics/orders/trim", `{"before": "@1700000000"}`).says("seconds")
		s.want(404, "POST /topics/orders/trim", `{"before": "end", "partitions": [9]}`)
		s.want(422, "POST /topics/states/trim", `{"before": "end"}`).says("compact")

		s.want(204, "DELETE /topics/orders", "")
		s.want(404, "GET /topics/orders", "")
		s.want(404, "DELETE /topics/orders", "")
	})
}

func TestAnyGroups(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		s.fill("clicks", "a", "b", "c")
		for _, name := range []string{"billing", `a/b "c" 100% ü?#`, "nul\x00", strings.Repeat("x", 20_000)} {
			s.commit(name, "clicks", 1)
			path := "/groups/" + url.PathEscape(name)
			got := s.until(path, "warnings", "[]").has("lag", "2", "partitions/0/committed_offset", "1").says("DELETE")
			if seconds, _ := strconv.ParseFloat(got.at("lag_seconds"), 64); seconds < 3600 {
				t.Errorf("the lag is %v seconds, but the records are an hour old", seconds)
			}
			s.want(422, "POST "+path+"/reset", `{"to": "end", "dry_run": null}`).says("dry_run is null")
			s.want(200, "POST "+path+"/reset", `{"to": "end", "dry_run": true}`).has("changes/0/to", "3")
			s.want(200, "POST "+path+"/reset", `{"to": "start", "partitions": [{"topic": "clicks", "partition": 0}]}`).has("changes/0/from", "1")
			s.get("/groups?topic=clicks").has("groups/0/lag", "3", "groups/0/topics", `["clicks"]`, "groups/1", "absent")
			s.get("/groups?topic=other").has("groups", "[]")
			s.want(404, "GET /queues/"+url.PathEscape(name), "")
			s.want(204, "DELETE "+path, "")
			s.want(404, "GET "+path, "")
		}

		consumer, ctx := s.client(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("clicks"))
		s.Must(consumer.PollFetches(ctx).Err())
		s.get("/groups/busy").has("members/0/assigned/0/topic", `"clicks"`)
		s.want(409, "POST /groups/busy/reset", `{"to": "end"}`).says("stop its consumers")
		s.want(409, "DELETE /groups/busy", "")
		s.want(422, "DELETE /topics/__consumer_offsets", "")
		s.want(422, "POST /topics/__consumer_offsets/partitions", `{"count": 99}`)
	})
}

func TestAnyTransactions(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		s.fill("payments")
		client, ctx := s.client(kgo.TransactionalID("teller"))
		s.Must(client.BeginTransaction())
		s.Must(client.ProduceSync(ctx, &kgo.Record{Topic: "payments"}).FirstErr())
		s.get("/transactions").has("transactions/0/state", `"Ongoing"`, "open/0/hanging", "false", "open/0/transactional_id", `"teller"`)
		s.Must(client.EndTransaction(ctx, kgo.TryCommit))
		s.until("/transactions", "open", "[]")
	})
}

func TestAnyUsersAndQuotas(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		s.want(200, "PUT /users/a%2Fb", `{"password": "hunter2"}`).omits("hunter2").has("credentials/1/mechanism", `"SCRAM-SHA-512"`)
		s.want(422, "PUT /users/a%2Fb", `{"password": "hunter2", "extra": "hunter2"}`).omits("hunter2")
		s.want(400, "PUT /users/a%2Fb", `{"password": "hunter2"`).omits("hunter2")
		s.get("/users").has("users/0/name", `"a/b"`)
		s.want(204, "DELETE /users/a%2Fb", "")
		s.want(404, "DELETE /users/a%2Fb", "")
		s.get("/users").has("users", "[]")

		const entity = `{"entity": {"user": "shop", "client-id": null}, `
		s.want(200, "PUT /quotas", entity+`"limits": {"producer_byte_rate": 1000, "consumer_byte_rate": 2000}}`)
		s.want(200, "PUT /quotas", entity+`"limits": {"consumer_byte_rate": null}}`).has("limits", `{"producer_byte_rate":1000}`)
		s.get("/quotas").has("quotas/0/entity", `{"client-id":null,"user":"shop"}`)
		s.want(422, "PUT /quotas", entity+`"limits": {"speed": 1}}`)
		s.want(422, "PUT /quotas", `{"entity": {"ip": "localhost"}, "limits": {"connection_creation_rate": 1}}`).says("one IP address")
	})
}

func TestAnyQueues(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		s.fill("jobs", "a", "b")
		s.startQueue("mail/er", "jobs")
		s.want(200, "PATCH /queues/mail%2Fer/configs", `{"configs": {"share.auto.offset.reset": "earliest"}}`).omits("consumer.session")
		s.want(422, "PATCH /queues/mail%2Fer/configs", `{"configs": {"consumer.session.timeout.ms": "50000"}}`)
		s.get("/queues").has("queues/0/name", `"mail/er"`, "queues/0/configs/share.auto.offset.reset", `"earliest"`)
		s.get("/groups").omits("mail/er")
		s.until("/queues/mail%2Fer", "lag", "2").says("no dead-letter topic").says("DELETE")
		s.get("/queues/mail%2Fer/dead-letters").has("letters", "[]").says("no dead-letter topic")
		s.want(409, "POST /queues/mail%2Fer/redrive", "{}")
		s.want(200, "POST /groups/mail%2Fer/reset", `{"to": "end"}`).has("queue", "true")
		s.until("/queues/mail%2Fer", "lag", "0")
		s.want(204, "DELETE /queues/mail%2Fer", "")
		s.want(404, "GET /queues/mail%2Fer", "")
	})
}

// startQueue creates a queue that begins at the start of a topic's first partition.
func (s *session) startQueue(queue, topic string) {
	s.t.Helper()
	client, ctx := s.client()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, 0, -1)
	for {
		altered, err := kadm.NewClient(client).AlterShareGroupOffsets(ctx, queue, offsets)
		if err = errors.Join(err, altered.Error()); !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			s.Must(err)
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func TestDeadLetters(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSession(t, api.Config{}, "", testcluster.Start(t, fewSharePartitions).ClientOptions("")...)
		s.fill("jobs", `{"n": 1}`, `{"n": 2}`, strings.Repeat("x", 5000))
		s.fill("dead")
		s.want(200, "PATCH /queues/mailer/configs", `{"configs": {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dead"}}`)
		worker, ctx := s.client(kgo.ShareGroup("mailer"), kgo.ConsumeTopics("jobs"))
		for rejected := 0; rejected < 3; {
			fetches := worker.PollFetches(ctx)
			s.Must(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject); rejected++ })
		}
		s.Must(worker.FlushAcks(ctx))
		s.until("/queues/mailer", "lag", "0")
		worker.Close()

		const letters = "/queues/mailer/dead-letters"
		s.until(letters, "letters/source_offset=2/truncated", "true").has("letters/source_offset=0/value", `"{\"n\": 1}"`, "letters/0/deliveries", "1", "more", "false")
		s.get(letters+"?limit=1").has("letters/1", "absent", "more", "true")
		s.get(letters+"?filter="+url.QueryEscape("value.n == 2")).has("letters/0/source_offset", "1", "letters/1", "absent")
		s.want(422, "GET "+letters+"?filter=(", "")

		s.want(422, "POST /queues/mailer/redrive", `{"dry_run": null}`).says("dry_run is null")
		s.want(200, "POST /queues/mailer/redrive", `{"dry_run": true}`).has("topics/jobs", "3")
		s.want(200, "POST /queues/mailer/redrive", `{"filter": "value.n == 2"}`).has("topics/jobs", "1")
		s.get("/topics/jobs").has("partitions/0/end_offset", "4")
		s.get(letters).has("letters/source_offset=1", "absent")
		s.get(letters+"?include_redriven=true").has("letters/source_offset=1/source_topic", `"jobs"`)
	})
}

// beforeProduce calls a function before its client produces a record.
type beforeProduce func(*kgo.Record)

func (f beforeProduce) OnProduceRecordBuffered(r *kgo.Record) { f(r) }

func TestRedriveFailsIfItReplacesANewerRecord(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		opts := testcluster.Start(t, fewSharePartitions, embedded.Topic("jobs", 1, "cleanup.policy=compact"), embedded.Topic("dead", 1)).ClientOptions("")
		s := newSession(t, api.Config{}, "", opts...)
		s.want(200, "PATCH /queues/q/configs", `{"configs": {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dead"}}`)
		s.want(200, "POST /topics/jobs/records", `{"key": "k", "value": "old"}`)
		worker, ctx := s.client(kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"))
		for rejected := false; !rejected; {
			fetches := worker.PollFetches(ctx)
			s.Must(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject); rejected = true })
		}
		s.Must(worker.FlushAcks(ctx))
		s.until("/queues/q", "lag", "0")
		worker.Close()

		racing := newSession(t, api.Config{}, "", append(opts, kgo.WithHooks(beforeProduce(func(r *kgo.Record) {
			if r.Topic == "jobs" {
				s.want(200, "POST /topics/jobs/records", `{"key": "k", "value": "new"}`)
			}
		})))...)
		racing.want(409, "POST /queues/q/redrive", "{}").says("offset 1 of jobs-0 arrived during the redrive")
	})
}

func aclBody(kind, name, principal, operation string) string {
	return fmt.Sprintf(`{"acls": [{"resource_type": %q, "pattern_type": "LITERAL", "resource_name": %q, "principal": %q, "host": "*", "operation": %q, "permission": "ALLOW"}]}`,
		kind, name, principal, operation)
}

func TestAnyBadInput(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		s.fill("t")
		long := strings.Repeat("x", 40_000)
		for _, tt := range []struct {
			status              int
			request, body, says string
		}{
			{422, "POST /topics", `{"name": "big", "partitions": 2000000000}`, "body.partitions"},
			{422, "POST /topics", `{"name": "big", "partitions": 0}`, "body.partitions"},
			{422, "POST /topics", `{"name": "big", "replication_factor": 9}`, "INVALID_REPLICATION_FACTOR"},
			{422, "POST /topics", `{"name": "a/b"}`, "INVALID_TOPIC"},
			{422, "POST /topics", `{"name": "big", "configs": {"cleanup.policy": "` + long + `"}}`, "32767"},
			{400, "POST /topics", `name=big`, "invalid character"},
			{400, "POST /topics", "", "required"},
			{413, "POST /topics", strings.Repeat(" ", 2<<20), "too large"},
			{422, "POST /topics/t/partitions", `{"count": 2000000000}`, "body.count"},
			{422, "POST /topics/t/trim", `{"before": "yesterday"}`, "it must be start"},
			{422, "POST /topics/t/trim", `{"before": "end", "partitions": []}`, "body.partitions"},
			{422, "PATCH /topics/t/configs", `{"configs": {"` + long + `": "1"}}`, "32767"},
			{404, "GET /topics/a%2Fb%00%22%25", "", "does not exist"},
			{404, "GET /topics/missing/configs", "", "does not exist"},
			{422, "GET /topics/" + long[:300], "", "path.topic"},
			{422, "GET /groups/" + long, "", "32767"},
			{422, "GET /groups/" + url.PathEscape(strings.Repeat("ü", 20_000)), "", "32767"},
			{400, "GET /groups/%FF", "", "UTF-8"},
			{404, "POST /groups/missing/reset", `{"to": "end"}`, "does not exist"},
			{422, "PUT /users/" + long, `{"password": "x"}`, "32767"},
			{422, "PUT /users/User:x", `{"password": "x"}`, "principal"},
			{422, "PUT /quotas", `{"entity": {"user": "` + long + `"}, "limits": {"producer_byte_rate": 1}}`, "32767"},
			{422, "POST /acls", aclBody("TOPIC", long, "User:x", "READ"), "32767"},
			{422, "POST /acls", aclBody("TOPIC", "x", "alice", "READ"), "User:alice"},
			{422, "POST /acls/delete", aclBody("ANY", "x", "User:x", "ANY"), "one of"},
			{422, "GET /brokers/2147483648/configs", "", "path.id"},
			{405, "PUT /topics", "", "GET, POST"},
			{404, "GET /nothing", "", "openapi.json"},
			{404, "GET /connect/connectors", "", "console.connect.url"},
			{404, "GET /registry/subjects", "", "schema.registry.url"},
		} {
			s.want(tt.status, tt.request, tt.body).says(tt.says)
		}
	})
}

func TestReadOnly(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		opts := testcluster.Start(t).ClientOptions("")
		owner, s := newSession(t, api.Config{}, "", opts...), newSession(t, api.Config{ReadOnly: true}, "", opts...)
		owner.fill("t", "a")
		owner.commit("g", "t", 0)
		for request, body := range changes {
			s.want(403, request, body).says("read-only")
		}
		s.want(200, "POST /groups/g/reset", `{"to": "end", "dry_run": true}`).has("changes/0/to", "1")
		s.want(200, "POST /topics/t/trim", `{"before": "end", "dry_run": true}`).has("partitions/0/to", "1")
		s.get("/groups/g").has("lag", "1", "partitions/0/start_offset", "0")
	})
}

// changes has a valid request for each route that changes something, on topic t, group g and queue q.
var changes = map[string]string{
	"POST /topics":                               `{"name": "new"}`,
	"DELETE /topics/t":                           "",
	"PATCH /topics/t/configs":                    `{"configs": {"retention.ms": "1"}}`,
	"POST /topics/t/partitions":                  `{"count": 9}`,
	"POST /topics/t/trim":                        `{"before": "end"}`,
	"PATCH /brokers/1/configs":                   `{"configs": {"log.retention.ms": "1"}}`,
	"POST /topics/t/partitions/0/records/0/copy": "{}",

	"DELETE /groups/g":        "",
	"POST /groups/g/reset":    `{"to": "end"}`,
	"DELETE /queues/q":        "",
	"PATCH /queues/q/configs": `{"configs": {"share.auto.offset.reset": "earliest"}}`,
	"POST /queues/q/redrive":  "{}",
	"POST /acls":              aclBody("TOPIC", "t", "User:guest", "ALL"),
	"POST /acls/delete":       aclBody("TOPIC", "*", "User:root", "ALL"),
	"POST /links/l/pause":     "{}",
	"POST /links/l/resume":    "{}",
	"PUT /users/root":         `{"password": "x"}`,
	"DELETE /users/root":      "",
	"PUT /quotas":             `{"entity": {"user": "root"}, "limits": {"producer_byte_rate": 1}}`,
}
