package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// securedCluster has the users root, who may do everything, and the named ones.
func securedCluster(t *testing.T, users []string, opts ...embedded.Option) *testcluster.Cluster {
	for _, user := range append(users, "root") {
		opts = append(opts, embedded.User(user, user+"-password"))
	}
	for _, resource := range []string{"cluster", "topic:*", "group:*", "transactional-id:*"} {
		opts = append(opts, embedded.Allow("root", resource, "All"))
	}
	return testcluster.Start(t, append(opts, fewSharePartitions)...)
}

func TestAdviceOnALowDiskNamesOnlyVisibleTopics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := securedCluster(t, []string{"watcher"},
			embedded.Allow("watcher", "cluster", "Describe"), embedded.Allow("watcher", "topic:open", "Describe"))
		root := newSession(t, api.Config{}, "root", cluster.ClientOptions("root")...)
		root.fill("open", "a")
		root.fill("secret", "a", "b", "c", "d")

		client, ctx := newSession(t, api.Config{}, "watcher", cluster.ClientOptions("watcher")...).client()
		opts := admin.DefaultHealthOptions(time.Minute)
		opts.MinFreePercent = 100
		health, err := admin.CheckHealth(ctx, client, client, opts)
		root.Must(err)
		if text := fmt.Sprintf("%+v", *health); strings.Contains(text, "secret") || !strings.Contains(text, "keep less of open") {
			t.Errorf("the advice must name the topic open, and not the other: %s", text)
		}
	})
}

func TestRights(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := securedCluster(t, []string{"guest", "watcher"}, embedded.TLS(),
			embedded.Allow("guest", "topic:open", "Describe"), embedded.Allow("guest", "group:shared", "Describe"),
			embedded.Allow("watcher", "cluster", "Describe"), embedded.Allow("watcher", "topic:t", "Describe"),
			embedded.Allow("watcher", "group:g", "Describe"), embedded.Allow("watcher", "group:q", "Describe"))
		as := func(user string) *session { return newSession(t, api.Config{}, user, cluster.ClientOptions(user)...) }
		root, guest, watcher := as("root"), as("guest"), as("watcher")
		for _, topic := range []string{"open", "t", "secret"} {
			root.fill(topic, "a", "b")
			root.commit("shared", topic, 1)
		}
		root.commit("g", "t", 1)
		root.commit("secret-group", "secret", 1)
		root.startQueue("q", "t")
		root.startQueue("secret-queue", "secret")
		consumer, ctx := root.client(kgo.ConsumerGroup("shared"), kgo.ConsumeTopics("secret"), kgo.DisableAutoCommit())
		root.Must(consumer.PollFetches(ctx).Err())
		producer, _ := root.client(kgo.TransactionalID("secret-id"))
		root.Must(producer.BeginTransaction())
		root.Must(producer.ProduceSync(ctx, &kgo.Record{Topic: "secret"}).FirstErr())

		// The lag in seconds and the quorum are read only for a short time, which a busy machine can miss.
		for _, path := range []string{"/topics", "/groups", "/queues", "/transactions"} {
			root.get(path).says("secret")
			guest.until(path, "warnings", "[]").omits("secret")
			watcher.until(path, "warnings", "[]").omits("secret")
		}
		root.get("/groups/shared").has("members/0/assigned/0/topic", `"secret"`)
		guest.until("/groups/shared", "warnings", "[]").omits("secret").has("lag", "1", "lag_seconds", "null", "rights", `["DESCRIBE"]`)
		guest.get("/cluster").has("brokers/0/state", `"up"`, "product", `"moldau"`, "quorum", "null", "rights", "[]", "warnings", "[]")
		guest.get("/topics").has("topics/0/records", "2", "topics/0/bytes", "null", "topics/0/cleanup_policy", "null", "topics/1", "absent")
		guest.get("/topics/open").has("rights", `["DESCRIBE"]`)
		watcher.until("/cluster/health", "healthy", "true").omits("secret")
		watcher.until("/clients", "warnings", "[]").says("User:guest")
		watcher.get("/cluster/moves").has("moves", "[]")
		watcher.get("/queues/q").has("configs", "null")
		for _, path := range []string{
			"/cluster/health", "/cluster/moves", "/brokers/1/configs", "/topics/secret", "/topics/missing", "/topics/open/configs", "/groups/g",
			"/groups/missing", "/queues/q", "/queues/q/configs", "/queues/q/dead-letters", "/acls", "/users", "/quotas",
			"/clients", "/links", "/links/l", "/links/l/topics/open",
		} {
			guest.want(403, "GET "+path, "")
		}
		for request, body := range changes {
			guest.want(403, request, body)
			watcher.want(403, request, body)
		}
		root.get("/groups/g").has("lag", "1", "partitions/0/start_offset", "0")

		grant := aclBody("TOPIC", "secret", "User:guest", "READ")
		root.want(200, "POST /acls", grant)
		guest.get("/topics/secret").has("rights", `["READ","DESCRIBE"]`)
		root.get("/acls").has("enabled", "true", "acls/resource_name=secret/operation", `"READ"`)
		root.want(200, "POST /acls/delete", grant)
		guest.want(403, "GET /topics/secret", "")

		root.want(200, "PUT /users/guest", `{"password": "another"}`)
		root.want(204, "DELETE /users/guest", "")
		as("guest").want(401, "GET /topics", "")
	})
}
