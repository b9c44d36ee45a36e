package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// countMatching is count for the topics that a pattern matches.
func countMatching(pattern string, repartition int) func(*streams.Builder) {
	return func(b *streams.Builder) {
		s := streams.From(b, streams.NewTopicPattern(pattern, streams.String, streams.String))
		if repartition > 0 {
			s = s.Repartition("by-key", repartition)
		}
		streams.MapValues(s.Count("counts").Stream(), func(n int64) string { return fmt.Sprint(n) }).To(out)
	}
}

// createWithKeys creates a topic with one record for each of the keys.
func (e *env) createWithKeys(topic string, partitions int32) {
	e.Helper()
	e.CreateTopic(topic, partitions)
	for i := range keys {
		e.Client.Produce(e.Context(), record(topic, fmt.Sprint("key", i), "x"), nil)
	}
	e.Must(e.Client.Flush(e.Context()))
}

func TestPatternFollowsTopicsThatComeAndGo(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		// The pattern also fits the output, the changelog, the manifest and the brokers' own topics.
		define := countMatching(".*", 0)
		a := e.start(define, streams.ExactlyOnce())
		counts := e.output("out")
		counts.awaitCounts(keys, 1)

		// This topic sorts first. The second instance sees it before the first does.
		e.createWithKeys("a", 2)
		b := e.start(define, streams.ExactlyOnce())
		counts.awaitCounts(keys, 2)
		a.awaitTasks(1, 0)
		b.awaitTasks(1, 0)
		if got := a.Status().Tasks[0].Topic; got != "/.*/" {
			t.Errorf("the task is named after %q, want the pattern", got)
		}

		_, err := e.Admin.DeleteTopic(t.Context(), "a")
		e.Must(err)
		// The instance that sees it second may restart for a commit that fails, before it has looked.
		wait.NoError(e, func() error {
			return expect(strings.Contains(a.log.String()+b.log.String(), `topic \"a\" was deleted`), "no instance has noticed the deletion")
		})
		e.produceKeys(keys)
		counts.awaitCounts(keys, 3)
	})
}

func TestPatternWaitsForATopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		// The pattern must match the whole name, so not that of the topic in.
		a := e.start(countMatching("i|late", 0))
		a.awaitWait("prepare the topics", "matches the pattern /i|late/")
		e.createWithKeys("late", 1)
		e.output("out").awaitCounts(keys, 1)
	})
}

func TestPatternWithDifferentPartitionsStopsWithTheWayOut(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2, embedded.Topic("unrelated", 5))
		e.produceKeys(keys)
		a := e.start(countMatching("in.*", 0), streams.ExactlyOnce())
		counts := e.output("out")
		counts.awaitCounts(keys, 1)
		e.createWithKeys("in2", 3)
		a.awaitError(`node "counts"`, `topic "in2" has 3`, "Repartition")

		b := e.startIn(a.dir, countMatching("in.*", 2), streams.ExactlyOnce())
		counts.awaitCounts(keys, 2)
		if got := b.awaitTasks(5, 0); slices.Max(got) != 2 {
			t.Errorf("the tasks have the partitions %v", got)
		}
	})
}

func TestPatternLeavesOutInternalTopicsOfOtherApplications(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.createWithKeys("shop-sums-changelog", 1)
		a := e.start(countMatching("shop.*", 0))
		a.awaitWait("prepare the topics", `["shop-sums-changelog"] are left out`)

		// The application would stop if it read a topic with another number of partitions.
		e.createWithKeys("shop-join-subscription-response-topic", 2)
		e.createWithKeys("shop.a", 1)
		a.awaitLog("[shop-join-subscription-response-topic shop-sums-changelog]")
		e.createWithKeys("shop-streams-manifest", 2)
		a.awaitLog("[shop-streams-manifest]")
		e.output("out").awaitCounts(keys, 1)
	})
}
