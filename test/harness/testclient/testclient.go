// Package testclient gives a test franz-go clients of a cluster, on the test's network. Errors fail
// the test, and the clients are closed when it ends.
//
// It does not import the broker, so the broker's own tests can use it.
package testclient

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
)

// patience bounds the wait for records, so that a broken test ends.
const patience = 3 * time.Minute

// Options returns opts after the options that every client in a test needs. For TLS, pass the
// options of package clientsec or embedded: franz-go rejects DialTLSConfig beside a dialer.
func Options(opts ...kgo.Opt) []kgo.Opt {
	return slices.Concat([]kgo.Opt{kgo.Dialer(sockets.Dial)}, opts)
}

// New returns a client with Options.
func New(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(Options(opts...)...)
	Must(t, err)
	t.Cleanup(client.Close)
	return client
}

// Must fails the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Clients are those of one cluster and user.
type Clients struct {
	Client *kgo.Client
	Admin  *kadm.Client // uses Client

	t       testing.TB
	options []kgo.Opt
}

// Connect returns clients that all have opts. Those must name the seed brokers.
func Connect(t testing.TB, opts ...kgo.Opt) *Clients {
	t.Helper()
	c := &Clients{t: t, options: slices.Concat([]kgo.Opt{kgo.MetadataMinAge(50 * time.Millisecond)}, opts)}
	c.Client = c.NewClient()
	c.Admin = kadm.NewClient(c.Client)
	return c
}

// Options returns what NewClient would pass to franz-go, for code that makes its own client.
func (c *Clients) Options(opts ...kgo.Opt) []kgo.Opt {
	return Options(slices.Concat(c.options, opts)...)
}

// NewClient returns another client. Its opts take precedence over those of Connect.
func (c *Clients) NewClient(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	return New(c.t, slices.Concat(c.options, opts)...)
}

// Must fails the test if err is not nil.
func (c *Clients) Must(err error) {
	c.t.Helper()
	Must(c.t, err)
}

// CreateTopic creates a topic with the default replication factor. Each config has the form name=value.
func (c *Clients) CreateTopic(name string, partitions int32, configs ...string) {
	c.t.Helper()
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	_, err := c.Admin.CreateTopic(c.t.Context(), partitions, -1, values, name)
	c.Must(err)
}

// Produce returns once all records are acknowledged.
func (c *Clients) Produce(records ...*kgo.Record) {
	c.t.Helper()
	c.Must(c.Client.ProduceSync(c.t.Context(), records...).FirstErr())
}

// Consume reads a topic from its start until it has at least n committed records, and returns all
// that came.
func (c *Clients) Consume(topic string, n int, opts ...kgo.Opt) (records []*kgo.Record) {
	c.t.Helper()
	own := []kgo.Opt{kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	consumer := c.NewClient(append(own, opts...)...)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	for len(records) < n {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			c.t.Fatalf("after %d of %d records of %s: %v", len(records), n, topic, err)
		}
		records = append(records, fetches.Records()...)
	}
	return records
}
