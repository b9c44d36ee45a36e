package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestMissedRecordsAreReported(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const missed = `group "g" has missed offsets 1 to 7 of t-0`
		c := startCluster(t, embedded.Topic("t", 1))
		c.ok(strings.Repeat("x\n", 13), "put", "t")
		c.ok("", "group", "reset", "g", "t:0=1", "--create", "--yes")
		c.ok("", "topic", "trim", "t", "--before", "8", "--yes")
		c.expect(command.StatusOK, "group describe g", "lag 5,", missed)
		c.expect(command.StatusOK, "cluster health", "Application problem: "+missed)
		finding(t, c.diagnose(nil)["groups"], admin.CheckProblem, missed, "moldau group reset g t:0 --yes --to 8")

		consumer := c.NewClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		for len(consumer.PollFetches(t.Context()).Records()) == 0 && t.Context().Err() == nil {
			continue // the reset may be reported as an error
		}
		if err := consumer.CommitUncommittedOffsets(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.until("the coordinator to find the gap", func() bool { return strings.Contains(c.ok("", "group", "describe", "g").stdout, missed) })
		finding(t, c.diagnose(nil)["groups"], admin.CheckWarning, missed, "keep the topic's records longer")
	})
}

func TestSkippedStartsAreReported(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1), embedded.Topic("again", 1))
		resets := map[string]kgo.Offset{"skips": kgo.NewOffset().AtEnd(), "reads": kgo.NewOffset().AtStart()}
		for group := range resets {
			c.ok("", "group", "reset", group, "t:0=0", "again:0=0", "--create", "--yes")
		}
		c.ok("", "topic", "alter", "t", "-p", "2")
		c.ok("", "topic", "rm", "again")
		c.ok("", "topic", "create", "again", "-p", "1")
		c.ok("a\nb\nc\n", "put", "t", "-p", "1")
		c.ok("a\nb\n", "put", "again")
		c.expect(command.StatusOK, "group lag skips", "skips t 1 - 3 3", "skips again 0 - 2 2")

		for _, group := range []string{"reads", "skips"} {
			consumer := c.NewClient(kgo.ClientID(group), kgo.ConsumerGroup(group), kgo.ConsumeTopics("t", "again"),
				kgo.ConsumeResetOffset(resets[group]), kgo.DisableAutoCommit())
			read := make(map[string]bool)
			c.until("a record of each topic", func() bool {
				c.ok("x\n", "put", "t", "-p", "1")
				c.ok("x\n", "put", "again")
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read[r.Topic] = true })
				return len(read) == 2
			})
			if err := consumer.CommitUncommittedOffsets(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.until("the coordinator to find the gaps", func() bool {
			return strings.Count(c.ok("", "group", "describe", "skips").stdout, `group "skips" has skipped offsets 0 to`) == 2
		})
		c.expect(command.StatusOK, "cluster health", `group "skips" has skipped offsets 0 to`)
		if got := c.ok("", "group", "describe", "reads").stdout; strings.Contains(got, "Warning") {
			t.Errorf("a group that has read everything is reported:\n%s", got)
		}
	})
}
