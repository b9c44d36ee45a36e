package cli

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
)

// TestFirst: one that stands still is not waited for, and what fails counts only where all do.
func TestFirst(t *testing.T) {
	ask := func(ctx context.Context, who string) (string, error) {
		switch who {
		case "still":
			<-ctx.Done()
			return "", ctx.Err()
		case "good":
			return who, nil
		}
		return "", errors.New(who)
	}
	synctest.Test(t, func(t *testing.T) {
		got, err := admin.First(t.Context(), []string{"bad", "still", "good"}, ask)
		if got != "good" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
		_, err = admin.First(t.Context(), []string{"bad", "worse"}, ask)
		if err == nil || !strings.Contains(err.Error(), "bad") || !strings.Contains(err.Error(), "worse") {
			t.Errorf("%v", err)
		}
	})
}

// TestDialPastSilence: a broker that takes connections and stands still is in nobody's way, wherever it is named.
func TestDialPastSilence(t *testing.T) {
	cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}}
	p := &Program{Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		if strings.HasPrefix(address, "still:") {
			ours, _ := net.Pipe()
			return ours, nil
		}
		return dialFake(cfg, ""), nil
	}}
	f := clientFlags{p: p, brokers: "still:1,well:1,still:2", timeout: time.Hour}
	client, err := f.dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	client.Close()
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

func TestSeeds(t *testing.T) {
	for brokers, want := range map[string]string{
		"a, b:1 c:2":                          "a:9092 b:1 c:2",
		"::1,[::2],[::3]:1":                   "[::1]:9092 [::2]:9092 [::3]:1",
		"PLAINTEXT://a:1,internal://[::1]:2/": "a:1 [::1]:2",
		"kafka://a":                           "a:9092",
		"a:1,SASL_SSL://b:2":                  "a:1 b:2",
		"ssl://a:1,PLAINTEXT://b:2":           "--brokers has both SSL and PLAINTEXT; name listeners of one protocol",
		"https://a:1":                         "--brokers https://a:1: https is not supported; give the HOST:PORT of a Kafka listener",
		"a:90920":                             "--brokers a:90920: the port must be a number between 1 and 65535",
	} {
		seeds, err := (&clientFlags{brokers: brokers}).seeds()
		got := strings.Join(seeds, " ")
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", brokers, got, want)
		}
	}
}

func TestInterruptedWhileConnecting(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	var stderr strings.Builder
	p := &Program{Stderr: &stderr, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		interrupt()
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	const want = "moldau: interrupted before completion; check how far it got before you run it again\n"
	for _, brokers := range []string{"a", "a,b"} {
		stderr.Reset()
		if status := p.Main(ctx, []string{"topic", "ls", "-b", brokers}); status != statusError || stderr.String() != want {
			t.Errorf("%s: status %d, %q", brokers, status, stderr.String())
		}
	}
}
