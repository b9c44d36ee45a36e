package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/kafka/record"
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

func listed(offsets ...int64) kadm.ListedOffsets {
	l := kadm.ListedOffsets{"t": {}}
	for partition, o := range offsets {
		l["t"][int32(partition)] = kadm.ListedOffset{Topic: "t", Partition: int32(partition), Offset: o}
	}
	return l
}

func TestReadRanges(t *testing.T) {
	starts, ends, times := listed(0, 5, 7), listed(10, 10, 7), listed(3, -1, 7)
	for _, c := range []struct {
		from       string
		partitions []int32
		want       []int64 // of partitions 0, 1, 2; -1 is not read
		unread     int
	}{
		{"start", nil, []int64{0, 5, 7}, 2},
		{"end", nil, []int64{10, 10, 7}, 0},
		{"-0", nil, []int64{10, 10, 7}, 0},
		{"-3", nil, []int64{7, 7, 7}, 2},
		{"-99", nil, []int64{0, 5, 7}, 2},
		{"6", nil, []int64{6, 6, 7}, 2},
		{"99", nil, []int64{10, 10, 7}, 0},
		{"@1", nil, []int64{3, 10, 7}, 1},
		{"start", []int32{1, 2}, []int64{-1, 5, 7}, 1},
	} {
		from, _, err := admin.ParsePosition("--from", c.from, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		ranges, err := newReadRanges([]string{"t"}, c.partitions, from, starts, ends, times)
		if err != nil {
			t.Fatal(err)
		}
		for partition, want := range c.want {
			got := int64(-1)
			if rr := ranges["t"][int32(partition)]; rr != nil {
				got = rr.next
			}
			if got != want {
				t.Errorf("from %s %v: partition %d begins at %d, want %d", c.from, c.partitions, partition, got, want)
			}
		}
		if got := ranges.unread()["t"]; len(got) != c.unread {
			t.Errorf("from %s %v: partitions %v are to be read, want %d", c.from, c.partitions, got, c.unread)
		}
	}
	if _, err := newReadRanges([]string{"t"}, []int32{3}, admin.Position{}, starts, ends, nil); err == nil {
		t.Error("a partition that is not there is read")
	}
}

// fetched makes what a client returns: records of partition 0 with these offsets.
func fetched(offsets ...int64) kgo.Fetches {
	p := kgo.FetchPartition{Partition: 0}
	for _, o := range offsets {
		p.Records = append(p.Records, &kgo.Record{Topic: "t", Offset: o, Value: []byte{byte('a' + o)}})
	}
	return kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "t", Partitions: []kgo.FetchPartition{p}}}}}
}

// TestCatStops: -e at the end as it was, -n after as many records, neither never.
func TestCatStops(t *testing.T) {
	for _, c := range []struct {
		rule  string
		flags catFlags
		want  string
		done  bool
	}{
		{"follow", catFlags{}, "a b c d ", false},
		{"at the end", catFlags{exitAtEnd: true}, "a b c ", true},
		{"after two", catFlags{count: 2}, "a b ", true},
		{"after two, before the end", catFlags{count: 2, exitAtEnd: true}, "a b ", true},
		{"more than there is", catFlags{count: 9}, "a b c d ", false},
	} {
		var out bytes.Buffer
		c.flags.format = "%v "
		p, err := c.flags.printer(&out, &outputFlag{})
		if err != nil {
			t.Fatal(err)
		}
		consumer := &consumer{flags: &c.flags, printer: p, ranges: readRanges{"t": {0: &readRange{next: 0, end: 3}}}}
		err = consumer.print(t.Context(), fetched(0, 1, 2, 3))
		done := consumer.done()
		p.out.Flush()
		if err != nil || done != c.done || out.String() != c.want {
			t.Errorf("%s: %q, done %v, %v; want %q, %v", c.rule, out.String(), done, err, c.want, c.done)
		}
	}
}

// TestCatStandsStill: of what is to be read to its end and has lost its leader on the way is told, and what was deleted on the way is not waited for.
func TestCatStandsStill(t *testing.T) {
	cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}, NumPartitions: 2}
	synctest.Test(t, func(t *testing.T) {
		f := clientFlags{brokers: devAddress(1), timeout: 10 * time.Second, p: &Program{Dial: func(context.Context, string, string) (net.Conn, error) {
			return dialFake(cfg, ""), nil
		}}}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		flags := catFlags{exitAtEnd: true}
		p, err := flags.printer(io.Discard, &outputFlag{})
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Minute) // until the fake has noticed that the client is gone
		var warning string
		read := func(ranges readRanges) error {
			return (&consumer{conn: &f, flags: &flags, printer: p, ranges: ranges, ids: map[string]kadm.TopicID{"t": {}}, bar: f.p.newProgressBar(), warn: func(w string) { warning = w }}).run(ctx)
		}
		if err := read(readRanges{"t": {1: &readRange{next: 3, end: emptyAt}}}); err != nil || warning != "offsets 3 to 8 of t-1 were deleted before they could be read" {
			t.Errorf("%v, %q", err, warning)
		}
		err = read(readRanges{"t": {0: &readRange{next: 3, end: 9}}})
		if err == nil || !strings.HasPrefix(err.Error(), `partition 0 of topic "t" cannot be read now (LEADER_NOT_AVAILABLE)`) {
			t.Errorf("%v", err)
		}
	})
}

func TestCatFrom(t *testing.T) {
	t.Parallel()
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
}

func TestCatPrintsAnyTimestamp(t *testing.T) {
	t.Parallel()
	b := startCluster(t, embedded.Topic("t", 1, fmt.Sprint("message.timestamp.after.max.ms=", int64(math.MaxInt64))))
	want := ""
	for _, ms := range []int64{5, records.TimestampMsMax + 1, 1_700_000_000_000_000, 1_700_000_000_000_000_000, math.MaxInt64, -1} {
		batch, err := record.NewBuilder().Append(ms, nil, []byte("v")).Build(record.None)
		if err != nil {
			t.Fatal(err)
		}
		req := kmsg.NewPtrProduceRequest() // the client's producer would wrap the timestamp
		req.Acks, req.TimeoutMillis = -1, 10_000
		topics, err := admin.FetchTopics(t.Context(), b.client, []string{"t"})
		if err != nil {
			t.Fatal(err)
		}
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topics[0].TopicID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
		if resp, err := req.RequestWith(t.Context(), b.client.SeedBrokers()[0]); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("producing timestamp %d: %+v, %v", ms, resp, err)
		}
		want += fmt.Sprint(ms, " ")
	}
	if got := b.ok("", "cat", "t", "-e", "-f", "%d ").stdout; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// The last batch holds a record without a key. Compaction removes that and keeps the batch, empty.
func TestCatEndsAtEmptiedBatch(t *testing.T) {
	t.Parallel()
	b := startCluster(t, embedded.Config("log.cleaner.backoff.ms", "20"), embedded.Topic("t", 1, "max.compaction.lag.ms=1", "segment.ms=1"))
	b.ok("", "put", "t", "-k", "k", "kept")
	b.ok("", "put", "t", "removed")
	compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: ptr("compact")}}
	if altered, err := kadm.NewClient(b.client).AlterTopicConfigs(t.Context(), compact, "t"); err != nil || altered[0].Err != nil {
		t.Fatal(altered, err)
	}
	b.await("compaction", func() bool { return b.ok("", "cat", "t", "-e").stdout == "kept\n" })
}

func TestCatFollowsChanges(t *testing.T) {
	t.Parallel()
	b := startCluster(t, embedded.Topic("t", 1))
	cat := b.start("cat", "t", "-n", "4", "--timeout", "1m")
	put := func(partition, value string) {
		b.ok("", "put", "t", "-p", partition, value)
		b.await(value, func() bool { return strings.Contains(cat.stdout.String(), value) })
	}
	put("0", "first")
	if added, err := kadm.NewClient(b.client).CreatePartitions(t.Context(), 1, "t"); err != nil || added.Error() != nil {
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
}

func TestCatReportsDeletedTopic(t *testing.T) {
	t.Parallel()
	b := startCluster(t, embedded.Topic("t", 1))
	b.ok("", "put", "t", "first")
	cat := b.start("cat", "t", "--timeout", "2s")
	b.await("the record", func() bool { return cat.stdout.String() != "" })
	b.ok("", "topic", "rm", "t")
	if got := cat.wait(); got.status != statusError || got.stderr != "moldau: topic \"t\" was deleted while it was being read\n" {
		t.Errorf("%+v", got)
	}
}

func TestCatWarnsOfAnOffsetFarPastTheEnd(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.ok("", "put", "t", "a")
	for _, flag := range []string{"--from", "--until"} {
		if got := c.ok("", "cat", "t", "-e", flag, "1798305096000").stderr; !strings.Contains(got, flag+" 1798305096000 is an offset, and far past the end") {
			t.Errorf("%s: %q", flag, got)
		}
	}
}
