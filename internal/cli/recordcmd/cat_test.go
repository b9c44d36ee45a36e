package recordcmd

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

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
		c.flags.Format = "%v "
		p, err := c.flags.NewPrinter(&out, &command.OutputFlag{})
		if err != nil {
			t.Fatal(err)
		}
		consumer := &consumer{flags: &c.flags, printer: p, ranges: readRanges{"t": {0: &readRange{next: 0, end: 3}}}}
		err = consumer.print(t.Context(), fetched(0, 1, 2, 3))
		done := consumer.done()
		p.Out.Flush()
		if err != nil || done != c.done || out.String() != c.want {
			t.Errorf("%s: %q, done %v, %v; want %q, %v", c.rule, out.String(), done, err, c.want, c.done)
		}
	}
}

// TestCatStandsStill: of what is to be read to its end and has lost its leader on the way is told, and what was deleted on the way is not waited for.
func TestCatStandsStill(t *testing.T) {
	cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}, NumPartitions: 2}
	synctest.Test(t, func(t *testing.T) {
		f := remote.Brokers{Addrs: remote.DevAddress(1), Timeout: 10 * time.Second, Env: &command.Env{Dial: func(context.Context, string, string) (net.Conn, error) {
			return clitest.DialFake(cfg, ""), nil
		}}}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		flags := catFlags{exitAtEnd: true}
		p, err := flags.NewPrinter(io.Discard, &command.OutputFlag{})
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Minute) // until the fake has noticed that the client is gone
		var warning string
		read := func(ranges readRanges) error {
			return (&consumer{conn: &f, flags: &flags, printer: p, ranges: ranges, ids: map[string]kadm.TopicID{"t": {}}, bar: f.Env.NewProgressBar(), warn: func(w string) { warning = w }}).run(ctx)
		}
		if err := read(readRanges{"t": {1: &readRange{next: 3, end: clitest.EmptyAt}}}); err != nil || warning != "offsets 3 to 8 of t-1 were deleted before they could be read" {
			t.Errorf("%v, %q", err, warning)
		}
		err = read(readRanges{"t": {0: &readRange{next: 3, end: 9}}})
		if err == nil || !strings.HasPrefix(err.Error(), `partition 0 of topic "t" cannot be read now (LEADER_NOT_AVAILABLE)`) {
			t.Errorf("%v", err)
		}
	})
}

// TestListOffsetsWithoutLeader: a partition that nobody leads is in the way of none but those who want to read it.
func TestListOffsetsWithoutLeader(t *testing.T) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 2}}}}
	list := func(context.Context, ...string) (kadm.ListedOffsets, error) {
		return listed(3, 4), &kadm.ShardErrors{Name: "ListOffsets", Errs: []kadm.ShardError{{Req: req, Err: kerr.LeaderNotAvailable}}}
	}
	for _, c := range []struct {
		partitions []int32
		want       string
	}{
		{[]int32{0, 1}, ""},
		{nil, "partition 2 of topic \"t\" cannot be read now (LEADER_NOT_AVAILABLE)"},
		{[]int32{1, 2}, "partition 2 of topic \"t\" cannot be read now (LEADER_NOT_AVAILABLE)"},
	} {
		got, err := listOffsets(t.Context(), list, []string{"t"}, c.partitions)
		if c.want == "" {
			if err != nil || got["t"][1].Offset != 4 {
				t.Errorf("%v: %v, %v", c.partitions, got, err)
			}
		} else if err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%v: %v", c.partitions, err)
		}
	}
}
