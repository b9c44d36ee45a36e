package cli

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

// startStreamsApp returns a cluster on which application "shop" has run. Its topic "shop-own-changelog"
// only looks like an internal one.
func startStreamsApp(t *testing.T, opts ...embedded.Option) *testCluster {
	for _, topic := range streamsAppTopics {
		opts = append(opts, embedded.Topic(topic, 1))
	}
	c := startCluster(t, opts...)
	c.putManifest("shop", "sources", `{"version":1,"topics":["orders"]}`)
	c.putManifest("shop", "topic:shop-eu-sums-changelog", `{"version":1,"kind":"changelog"}`)
	c.putManifest("shop", "topic:shop-gone-changelog", `{"version":1,"kind":"changelog"}`)
	c.putManifest("shop", "topic:shop-items-repartition", `{"version":1,"kind":"repartition"}`)
	c.putManifest("shop", "store:eu-sums", `{"version":1,"layout":"table"}`)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	if err := c.Admin.CommitAllOffsets(t.Context(), "shop", offsets); err != nil {
		t.Fatal(err)
	}
	return c
}

var streamsAppTopics = []string{"orders", "shop-eu-sums-changelog", "shop-items-repartition", "shop-own-changelog", "shop-streams-manifest"}

func (c *testCluster) putManifest(app, key, value string) {
	c.t.Helper()
	c.ok(value+"\n", "put", app+admin.StreamsManifestSuffix, "--key", key)
}

func (c *testCluster) expectStreamsApp(hasOffsets bool, topics ...string) {
	c.t.Helper()
	type topicJSON struct{ Name string }
	var listed []topicJSON
	if err := json.Unmarshal([]byte(c.ok("", "topic", "ls", "-o", "json").stdout), &listed); err != nil {
		c.t.Fatal(err)
	}
	if !slices.EqualFunc(listed, topics, func(t topicJSON, name string) bool { return t.Name == name }) {
		c.t.Errorf("topics %v, want %q", listed, topics)
	}
	offsets, err := c.Admin.FetchOffsets(c.t.Context(), "shop")
	if _, got := offsets.Lookup("orders", 0); err != nil || got != hasOffsets {
		c.t.Errorf("offsets %v, %v; want some: %v", offsets, err, hasOffsets)
	}
}

func (c *testCluster) expectResetFails(app, text string) {
	c.t.Helper()
	if got := c.run("", "streams", "reset", app); got.status != command.StatusError || !strings.Contains(got.stderr, text) {
		c.t.Fatalf("got %+v, want an error with %q", got, text)
	}
}

func TestStreamsReset(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startStreamsApp(t)
		if got := c.ok("", "__complete", "streams", "reset", "--timeout=1m", "").stdout; got != "shop\n:4\n" {
			t.Errorf("completion: %q", got)
		}
		want := `NAME                    KIND           RESULT
shop                    group offsets  would be deleted
shop-eu-sums-changelog  changelog      would be deleted
shop-gone-changelog     changelog      does not exist
shop-items-repartition  repartition    would be deleted
shop-streams-manifest   manifest       would be deleted
`
		if got := c.ok("", "streams", "reset", "shop", "--dry-run").stdout; got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
		c.expectStreamsApp(true, streamsAppTopics...)

		var got, wantJSON any
		_ = json.Unmarshal([]byte(`{"app": "shop", "dry_run": false, "sources": ["orders"], "topics": [
		{"name": "shop-eu-sums-changelog", "kind": "changelog", "existed": true},
		{"name": "shop-gone-changelog", "kind": "changelog", "existed": false},
		{"name": "shop-items-repartition", "kind": "repartition", "existed": true},
		{"name": "shop-streams-manifest", "kind": "manifest", "existed": true}]}`), &wantJSON)
		if err := json.Unmarshal([]byte(c.ok("", "streams", "reset", "shop", "-o", "json").stdout), &got); err != nil || !reflect.DeepEqual(got, wantJSON) {
			t.Errorf("got %v, %v; want %v", got, err, wantJSON)
		}
		c.expectStreamsApp(false, "orders", "shop-own-changelog")
		c.expectResetFails("shop", `there is no Streams application "shop"`)
	})
}

func TestStreamsResetToAPosition(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startStreamsApp(t)
		c.ok("", "put", "orders", "a", "b")
		for _, to := range []string{"", "1", "-1", "tomorrow", "@1700000000"} {
			if got := c.run("", "streams", "reset", "shop", "--to="+to); got.status != command.StatusUsage {
				t.Errorf("--to %s: got %+v, want a usage error", to, got)
			}
		}
		if got := c.ok("", "streams", "reset", "shop", "--to", "-1h", "--dry-run").stdout; !strings.Contains(got, "would be read from offset 0") {
			t.Errorf("got\n%s", got)
		}
		c.expectStreamsApp(true, streamsAppTopics...)

		c.ok("", "streams", "reset", "shop", "--to", "latest")
		c.expectStreamsApp(true, "orders", "shop-own-changelog")
		offsets, err := c.Admin.FetchOffsets(t.Context(), "shop")
		if got, _ := offsets.Lookup("orders", 0); got.At != 2 {
			t.Errorf("the offset is %d (%v), want 2", got.At, err)
		}
	})
}

func TestStreamsResetRefusesARunningApplication(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startStreamsApp(t)
		instance := c.NewClient(kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"))
		c.until("the instance to join", func() bool { _, generation := instance.GroupMetadata(); return generation > 0 })
		c.expectResetFails("shop", `application "shop" is running on 127.0.0.1`)
		c.expectStreamsApp(true, streamsAppTopics...)
	})
}

func TestStreamsResetRefusesAManifestThatItDoesNotUnderstand(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		for _, tt := range []struct{ key, value, want string }{
			{"topic:orders", `{"version":1,"kind":"changelog"}`, "is not the manifest"},
			{"topic:shop-orders", `{"version":1,"kind":"orders"}`, "is not the manifest"},
			{"sources", "text", "is not the manifest"},
			{"sources", `{"version":2}`, "has format 2"},
		} {
			c := startStreamsApp(t)
			c.putManifest("shop", tt.key, tt.value)
			c.expectResetFails("shop", tt.want)
			c.expectStreamsApp(true, streamsAppTopics...)
		}
	})
}

func TestStreamsResetKeepsATopicThatAnotherApplicationClaims(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startStreamsApp(t, embedded.Topic("shop-eu-streams-manifest", 1))
		c.putManifest("shop-eu", "topic:shop-eu-sums-changelog", `{"version":1,"kind":"changelog"}`)
		if got := c.ok("", "streams", "reset", "shop").stdout; !strings.Contains(got, "kept for application shop-eu") {
			t.Errorf("got\n%s", got)
		}
		c.expectStreamsApp(false, "orders", "shop-eu-streams-manifest", "shop-eu-sums-changelog", "shop-own-changelog")
	})
}

func TestStreamsResetFinishesWhatAnEarlierOneLeft(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startStreamsApp(t)
		c.putManifest("shop", "reset", `{"version":1}`)
		if _, err := c.Admin.DeleteGroup(t.Context(), "shop"); err != nil {
			t.Fatal(err)
		}
		c.ok("", "topic", "rm", "shop-eu-sums-changelog")
		c.ok("", "streams", "reset", "shop")
		c.expectStreamsApp(false, "orders", "shop-own-changelog")
	})
}
