package cli

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func wordCount(b *streams.Builder) {
	words := streams.FlatMapValues(streams.From(b, streams.NewTopic("lines", streams.String, streams.String)), strings.Fields)
	counts := streams.KeyBy(words, func(_, word string) string { return word }).Count("counts").Stream()
	streams.MapValues(counts, func(n int64) string { return strconv.FormatInt(n, 10) }).To(streams.NewTopic("counts", streams.String, streams.String))
}

// runApp runs an instance with new state until stop is called. The context ends with its error.
func runApp(t *testing.T, client ...kgo.Opt) (ctx context.Context, stop func()) {
	app, err := streams.New("word-count", wordCount, streams.ExactlyOnce(), streams.ClientOptions(client...),
		streams.StateDir(t.TempDir()), streams.MemoryBudget(16<<20), streams.Logger(slog.New(slog.NewTextHandler(t.Output(), nil))))
	if err != nil {
		t.Fatal(err)
	}
	running, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	ctx, ended := context.WithCancelCause(context.Background())
	go func() { ended(app.Run(running)) }()
	stop = func() { cancel(); <-ctx.Done() }
	t.Cleanup(func() {
		stop()
		t.Logf("the application has ended with: %v", context.Cause(ctx))
	})
	return ctx, stop
}

// logins counts SASL handshakes beyond the first of each connection.
type logins struct{ renewed atomic.Int64 }

func (l *logins) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions:
		l.renewed.Add(-1)
	case kmsg.SASLHandshake:
		l.renewed.Add(1)
	}
}

func TestStreamsWithTheDocumentedACLs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startSecured(t, documented(t, "app", "use/streams/README.md", "ACLs of an application", "APP", "word-count", "INPUT", "lines", "OUTPUT", "counts"),
			[]embedded.Option{embedded.Nodes(3), embedded.Topic("lines", 2), embedded.Topic("counts", 1), embedded.Config("connections.max.reauth.ms", "3000")})
		sent := 0
		count := func() {
			t.Helper()
			c.Produce(&kgo.Record{Topic: "lines", Value: []byte("word")})
			sent++
			if got := string(c.Consume("counts", sent)[sent-1].Value); got != strconv.Itoa(sent) {
				t.Fatalf("word %d was counted as %s", sent, got)
			}
		}
		var seen logins
		ctx, stop := runApp(t, append(c.ClientOptions("app"), kgo.WithHooks(&seen))...)
		count()
		wait.UntilState(t, "re-authentication", func() (bool, any) { return seen.renewed.Load() > 0, context.Cause(ctx) })
		count()
		stop()

		runApp(t, c.ClientOptions("app")...) // restores from the changelog
		count()
	})
}

func TestStreamsNamesAMissingRight(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		needs := map[string]string{
			"topic:lines":                   "Read on its inputs",
			"topic:word-count-*":            `topics with the prefix "word-count-"`,
			"group:word-count":              `Read on the group "word-count"`,
			"transactional-id:word-count-*": `transactional IDs with the prefix "word-count-"`,
		}
		opts := []embedded.Option{embedded.Topic("lines", 1), embedded.Topic("counts", 1)}
		for missing := range needs { // each user is named after what it lacks
			opts = append(opts, sesameUser(missing), embedded.Allow(missing, "topic:counts", "Write"))
			for resource := range needs {
				if resource != missing {
					opts = append(opts, embedded.Allow(missing, resource, "All"))
				}
			}
		}
		c := startSecured(t, opts)
		for missing, want := range needs {
			ctx, _ := runApp(t, c.ClientOptions(missing)...)
			if <-ctx.Done(); !strings.Contains(context.Cause(ctx).Error(), want) {
				t.Errorf("without %s: %v, want %q", missing, context.Cause(ctx), want)
			}
		}
	})
}
