package integration

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// `moldau streams reset` has its own reader of the manifest. These tests check that it agrees with
// the library.

// countThrough counts the keys of in, after a repartition.
func countThrough(repartition, store string) func(*streams.Builder) {
	return func(b *streams.Builder) { streams.From(b, in).Repartition(repartition, 0).Count(store) }
}

// deploy runs an application until it has created its topics and started its tasks.
func (e *env) deploy(app string, define func(*streams.Builder)) *instance {
	e.Helper()
	i := e.startApp(app, e.TempDir(), define)
	wait.NoError(e, func() error {
		select {
		case <-i.done:
			e.Fatalf("Run returned %v", i.err)
		default:
		}
		status := i.Status()
		return expect(status.Phase == streams.Running, "the status is %+v", status)
	})
	i.stop()
	return i
}

func TestResetDeletesTheTopicsOfAllTopologies(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const renamedChangelog = "app-totals-changelog"
		e := newEnv(t, 3)
		e.deploy("app", countThrough("words", "counts"))
		renamed := countThrough("terms", "totals")
		e.deploy("app", renamed).awaitLog("is gone from the topology")
		e.deploy("app-2", count())
		before := e.listTopics()[renamedChangelog].ID

		e.moldau("streams", "reset", "app")
		want := []string{"app-2-counts-changelog", "app-2-streams-journal-changelog", "app-2-streams-manifest", "in", "out"}
		if got := e.listTopics().Names(); !slices.Equal(got, want) {
			t.Fatalf("the topics are %q, want %q", got, want)
		}

		if log := e.deploy("app", renamed).log.String(); strings.Contains(log, "is gone from the topology") {
			t.Errorf("the earlier topology is still known:\n%s", log)
		}
		if after, ok := e.listTopics()[renamedChangelog]; !ok || after.ID == before {
			t.Errorf("the changelog is %+v, want a new topic", after)
		}
	})
}

func TestApplicationDoesNotStartAfterHalfAReset(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 3, embedded.Config("delete.topic.enable", "false"))
		define := countThrough("words", "counts")
		e.deploy("app", define)
		e.moldauWithStatus(1, "streams", "reset", "app")
		e.start(define).awaitError("has not finished", "moldau streams reset app")
	})
}

func (e *env) listTopics() kadm.TopicDetails {
	e.Helper()
	e.fresh()
	topics, err := e.Admin.ListTopics(e.Context())
	e.Must(err)
	return topics
}
