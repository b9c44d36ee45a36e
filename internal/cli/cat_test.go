package cli

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestParseFromTime(t *testing.T) {
	now := time.UnixMilli(1_000_000_000_000)
	for text, want := range map[string]time.Time{
		"1700000000000":             time.UnixMilli(1700000000000),
		"0":                         time.UnixMilli(0),
		"-15m":                      now.Add(-15 * time.Minute),
		"-1d":                       now.Add(-24 * time.Hour),
		"-1.5d":                     now.Add(-36 * time.Hour),
		"-2d30m":                    now.Add(-48*time.Hour - 30*time.Minute),
		"2026-01-31T12:00:00Z":      time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC),
		"2026-01-31T12:00:00.25Z":   time.Date(2026, 1, 31, 12, 0, 0, 250e6, time.UTC),
		"2026-01-31T12:00:00+02:00": time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC),
		"2026-01-31 12:00:00 +0200": time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC),
		"2026-01-31 12:00 UTC":      time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC),
		"2026-01-31":                time.Date(2026, 1, 31, 0, 0, 0, 0, time.Local),
		"2026-01-31 12:30:00":       time.Date(2026, 1, 31, 12, 30, 0, 0, time.Local),
		"2026-01-31 12:30":          time.Date(2026, 1, 31, 12, 30, 0, 0, time.Local),
	} {
		if got, _, err := admin.ParsePosition("--from", "@"+text, now); err != nil || got != (admin.Position{Kind: admin.AtTime, Value: want.UnixMilli()}) {
			t.Errorf("%s: %+v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"1969-12-31T23:59:59.999Z", "1900-01-01", "-20000d", "-99999999999999999999d"} {
		if got, _, err := admin.ParsePosition("--from", "@"+text, now); err != nil || got.Kind != admin.AtStart {
			t.Errorf("%s, before 1970: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "15m", "1d", "-1", "-1dx", "31.1.2026", "2026-13-01"} {
		if got, _, err := admin.ParsePosition("--from", "@"+text, now); err == nil {
			t.Errorf("%s is %v", text, got)
		}
	}
}

func TestCatFrom(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("t", 1))
		b.ok("1000 a\n1700000000000 b\n", "put", "t", "-f", `%d %v\n`)
		for from, want := range map[string]outcome{
			"@1969-12-30":    {stdout: "a\nb\n"},
			"-0":             {},
			"@1700000000000": {stdout: "b\n"},
			"@1700000001": {stdout: "b\n",
				stderr: "warning: --from @1700000001 is in milliseconds and means 1970-01-20T16:13:20.001Z; you probably meant seconds, so use @1700000001000\n"},
		} {
			if got := b.run("", "cat", "t", "-e", "--from", from); got != want {
				t.Errorf("--from %s: %+v, want %+v", from, got, want)
			}
		}
	})
}

func TestCatPrintsAnyTimestamp(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("t", 1, fmt.Sprint("message.timestamp.after.max.ms=", int64(math.MaxInt64))))
		want := ""
		for _, ms := range []int64{5, records.TimestampMsMax + 1, 1_700_000_000_000_000, 1_700_000_000_000_000_000, math.MaxInt64, -1} {
			batch, err := record.NewBuilder().Append(ms, nil, []byte("v")).Build(record.None)
			if err != nil {
				t.Fatal(err)
			}
			req := kmsg.NewPtrProduceRequest() // the client's producer would wrap the timestamp
			req.Acks, req.TimeoutMillis = -1, 10_000
			topics, err := admin.FetchTopics(t.Context(), b.Client, []string{"t"})
			if err != nil {
				t.Fatal(err)
			}
			req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topics[0].TopicID,
				Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
			if resp, err := req.RequestWith(t.Context(), b.Client.SeedBrokers()[0]); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
				t.Fatalf("producing timestamp %d: %+v, %v", ms, resp, err)
			}
			want += fmt.Sprint(ms, " ")
		}
		if got := b.ok("", "cat", "t", "-e", "-f", "%d ").stdout; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	})
}

// The last batch holds a record without a key. Compaction removes that and keeps the batch, empty.
func TestCatEndsAtEmptiedBatch(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Config("log.cleaner.backoff.ms", "20"), embedded.Topic("t", 1, "max.compaction.lag.ms=1", "segment.ms=1"))
		b.ok("", "put", "t", "-k", "k", "kept")
		b.ok("", "put", "t", "removed")
		compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
		if altered, err := b.Admin.AlterTopicConfigs(t.Context(), compact, "t"); err != nil || altered[0].Err != nil {
			t.Fatal(altered, err)
		}
		b.until("compaction", func() bool { return b.ok("", "cat", "t", "-e").stdout == "kept\n" })
	})
}

func TestCatFollowsChanges(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("t", 1))
		cat := b.start("cat", "t", "-n", "4", "--timeout", "1m")
		put := func(partition, value string) {
			b.ok("", "put", "t", "-p", partition, value)
			wait.Until(b.t, value, func() bool { return strings.Contains(cat.stdout.String(), value) })
		}
		put("0", "first")
		if added, err := b.Admin.CreatePartitions(t.Context(), 1, "t"); err != nil || added.Error() != nil {
			t.Fatal(err, added.Error())
		}
		put("1", "added")
		b.ok("", "topic", "rm", "t")
		b.ok("", "topic", "create", "t", "-p", "3")
		put("0", "recreated")
		put("2", "last")
		want := outcome{stdout: "first\nadded\nrecreated\nlast\n", stderr: "warning: topic \"t\" was deleted and recreated; reading the new topic from its start\n"}
		if got := cat.wait(); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
}

func TestCatReportsDeletedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("t", 1))
		b.ok("", "put", "t", "first")
		cat := b.start("cat", "t", "--timeout", "2s")
		wait.Until(b.t, "the record", func() bool { return cat.stdout.String() != "" })
		b.ok("", "topic", "rm", "t")
		if got := cat.wait(); got.status != command.StatusError || got.stderr != "moldau: topic \"t\" was deleted while it was being read\n" {
			t.Errorf("%+v", got)
		}
	})
}

func TestCatWarnsOfAnOffsetFarPastTheEnd(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t)
		c.ok("", "put", "t", "a")
		for _, flag := range []string{"--from", "--until"} {
			if got := c.ok("", "cat", "t", "-e", flag, "1798305096000").stderr; !strings.Contains(got, flag+" 1798305096000 is an offset, and far past the end") {
				t.Errorf("%s: %q", flag, got)
			}
		}
	})
}
