package secured

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
)

const patience = 2 * time.Minute

// start starts a cluster with SASL_SSL and the super user admin. The password of each user is
// sesame- and the name.
func start(t *testing.T, opts ...[]embedded.Option) *embedded.Cluster {
	return embedded.Start(t, append(slices.Concat(opts...), embedded.TLS(), user("admin"), embedded.Config("super.users", "User:admin"))...)
}

func user(name string) embedded.Option { return embedded.User(name, "sesame-"+name) }

// documented returns a user with the ACLs in the table under a heading of the manual. names are
// pairs of a placeholder and its value.
func documented(t *testing.T, name, page, heading string, names ...string) []embedded.Option {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	opts, fill := []embedded.Option{user(name)}, strings.NewReplacer(append(names, "`", "", " ", "")...)
	for row := range strings.Lines(section) {
		if cells := strings.Split(fill.Replace(row), "|"); len(cells) > 4 && strings.Contains(row, "| `") {
			for resource := range strings.SplitSeq(cells[2], ",") {
				opts = append(opts, embedded.Allow(name, cells[1]+":"+resource, strings.Split(cells[3], ",")...))
			}
		}
	}
	if len(opts) == 1 {
		t.Fatalf("%s has no table of ACLs under %q", page, heading)
	}
	return opts
}

func admin(t *testing.T, c *embedded.Cluster, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(slices.Concat(c.ClientOptions("admin"), opts, []kgo.Opt{kgo.MetadataMinAge(50 * time.Millisecond)})...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// consume returns the committed records of a topic once there are at least count.
func consume(ctx context.Context, t *testing.T, c *embedded.Cluster, topic string, count int) (records []*kgo.Record) {
	t.Helper()
	client := admin(t, c, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for len(records) < count {
		if records = append(records, client.PollFetches(ctx).Records()...); ctx.Err() != nil {
			t.Fatalf("topic %s has %d records of %d: %v", topic, len(records), count, context.Cause(ctx))
		}
	}
	return records
}

func write(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
