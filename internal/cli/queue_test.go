//go:build unix

package cli

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/test/harness/virtual"
)

// startQueue starts a cluster with the topic jobs, and the queue q with some configs.
func startQueue(t *testing.T, configs ...string) *testCluster {
	c := startCluster(t, embedded.Config("share.coordinator.state.topic.num.partitions", "1"),
		embedded.Config("group.share.min.heartbeat.interval.ms", "100"), embedded.Config("group.share.heartbeat.interval.ms", "100"))
	c.ok("", "topic", "create", "jobs", "-p", "1")
	c.ok("", append([]string{"queue", "config", "q", "share.auto.offset.reset=earliest"}, configs...)...)
	c.until("the configs", func() bool { return strings.Contains(c.ok("", "queue", "config", "q").stdout, "earliest") })
	return c
}

// ackSpy notes that a ShareAcknowledge request was written to a connection.
type ackSpy struct {
	net.Conn
	seen *atomic.Bool
}

func (s ackSpy) Write(frame []byte) (int, error) {
	if len(frame) > 6 && kmsg.Key(binary.BigEndian.Uint16(frame[4:])) == kmsg.ShareAcknowledge {
		s.seen.Store(true)
	}
	return s.Conn.Write(frame)
}

// A running command has its lock renewed, and outlives an interrupt. Only its record is accepted.
func TestRealQueueConsumeRenewsAndFinishesOnInterrupt(t *testing.T) {
	t.Parallel()
	c := startQueue(t)
	c.ok("slow\nnext\n", "put", "jobs")
	proceed := filepath.Join(t.TempDir(), "proceed")
	var stdout, stderr clitest.Buffer
	p := &Program{Stdout: &stdout, Stderr: &stderr, Environ: append(os.Environ(), remote.BrokersEnv+"="+c.brokers, "PROCEED="+proceed)}
	var renewed atomic.Bool // nothing else is acknowledged before the first command ends
	p.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := sockets.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return ackSpy{conn, &renewed}, nil
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	status := make(chan int, 1)
	go func() {
		status <- p.Main(ctx, []string{"queue", "consume", "q", "jobs", "--exec", `cat; until [ -e "$PROCEED" ]; do sleep 0.1; done`})
	}()
	c.until("the command", func() bool { return stdout.String() == "slow" })
	c.until("a renewal", renewed.Load)
	interrupt()
	if err := os.WriteFile(proceed, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if got := <-status; got != command.StatusOK || stdout.String() != "slow" {
		t.Fatalf("status %d, output %q: %s", got, stdout.String(), stderr.String())
	}
	if rest := c.ok("", "queue", "consume", "q", "jobs", "-e").stdout; rest != "next\n" {
		t.Errorf("the queue still had %q, want only the second record: %s", rest, stderr.String())
	}
}

// More letters than one chunk holds go back to a topic that takes only small batches.
func TestRedriveInChunks(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, "errors.deadletterqueue.topic.name=dead")
		c.ok("", "topic", "create", "dead", "-p", "1")
		c.ok("", "topic", "create", "small", "-p", "1", "-c", "max.message.bytes=600")
		c.ok("", "queue", "reset", "q", "small", "--to", "start", "--create", "--yes")
		var letters strings.Builder
		for i := range 520 {
			fmt.Fprintln(&letters, i)
		}
		c.ok(letters.String(), "put", "dead", "-H", "__dlq.errors.group=q", "-H", "__dlq.errors.topic=small", "-H", "__dlq.errors.partition=0")
		for range 2 {
			c.ok("", "dlq", "redrive", "q", "--yes")
		}
		if got := c.ok("", "cat", "small", "-e").stdout; got != letters.String() {
			t.Errorf("the topic has %d records, want each of 520 once and in order", strings.Count(got, "\n"))
		}
	})
}

// consumeInBackground runs queue consume until the test ends.
func consumeInBackground(t *testing.T, c *testCluster, args ...string) (stdout, stderr *clitest.Buffer) {
	stdout, stderr = new(clitest.Buffer), new(clitest.Buffer)
	p := &Program{Stdout: stdout, Stderr: stderr, Environ: append(os.Environ(), remote.BrokersEnv+"="+c.brokers)}
	var running sync.WaitGroup
	running.Go(func() { p.Main(t.Context(), append([]string{"queue", "consume", "q"}, args...)) })
	t.Cleanup(running.Wait)
	return stdout, stderr
}

func TestQueueConsumeGoesOnWithARecreatedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t)
		c.ok("one\n", "put", "jobs")
		stdout, stderr := consumeInBackground(t, c, "jobs")
		c.until("the first job", func() bool { return stdout.String() == "one\n" })
		c.ok("", "queue", "config", "q", "share.auto.offset.reset=latest")
		c.ok("", "topic", "rm", "jobs")
		c.ok("", "topic", "create", "jobs", "-p", "2")
		c.ok("two\n", "put", "jobs")
		c.until("the job of the new topic", func() bool { return stdout.String() == "one\ntwo\n" })
		if !strings.Contains(stderr.String(), "created again") {
			t.Errorf("standard error: %s", stderr.String())
		}
	})
}

func TestRealIdleWorkerTakesTheJobBehindASlowOne(t *testing.T) {
	t.Parallel()
	c := startQueue(t, "share.assignment.interval.ms=0")
	c.ok("", "topic", "alter", "jobs", "-p", "2")
	proceed := filepath.Join(t.TempDir(), "proceed")
	stdout, _ := consumeInBackground(t, c, "jobs", "-j", "2", "--exec",
		fmt.Sprintf(`job=$(cat); echo $job; while [ $job = slow ] && [ ! -e '%s' ]; do sleep 0.1; done`, proceed))
	defer os.WriteFile(proceed, nil, 0o644)
	assigned := regexp.MustCompile(`(?m)^jobs +0 .* 2$`)
	c.until("two workers of partition 0", func() bool { return assigned.MatchString(c.run("", "queue", "describe", "q").stdout) })
	c.ok("slow\nquick\n", "put", "jobs", "-p", "0")
	c.until("the quick job", func() bool { return strings.Contains(stdout.String(), "quick") })
}

// The letter of partition 3 goes to the topic's only partition now. One without a copy is refused,
// although the new topic has a record at its offset.
func TestRedriveToARecreatedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, "errors.deadletterqueue.topic.name=dead", "share.delivery.count.limit=2")
		c.ok("", "topic", "create", "dead", "-p", "1")
		c.ok("", "topic", "alter", "jobs", "-p", "4")
		c.ok("copied\n", "put", "jobs", "-p", "3")
		c.ok("", "queue", "consume", "q", "jobs", "-e", "--exec", "false")
		c.ok("", "queue", "config", "q", "errors.deadletterqueue.copy.record.enable=false")
		c.ok("bare\n", "put", "jobs", "-p", "0")
		c.ok("", "queue", "consume", "q", "jobs", "-e", "--exec", "false")
		c.ok("", "topic", "rm", "jobs")
		c.ok("", "topic", "create", "jobs", "-p", "1")
		c.ok("new\n", "put", "jobs")
		redrive := c.run("", "dlq", "redrive", "q", "--yes")
		if got := c.ok("", "cat", "jobs", "-e").stdout; got != "new\ncopied\n" || !strings.Contains(redrive.stderr, "no longer exists") {
			t.Errorf("the topic has %q: %s", got, redrive.stderr)
		}
	})
}

func TestQueueConsumeMarksAbortedRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t)
		c.ok("", "topic", "create", "t", "-p", "1")
		c.beginTxn("x", "a")(kgo.TryAbort)
		if got := c.ok("", "queue", "consume", "q", "t", "-n", "1", "-o", "json"); !strings.Contains(got.stdout, `"transaction":"aborted"`) {
			t.Errorf("%+v", got)
		}
	})
}

// refusedRedrive redrives the queue q, which must refuse letters for each of the reasons.
func (c *testCluster) refusedRedrive(reasons ...string) {
	c.t.Helper()
	got := c.run("", "dlq", "redrive", "q", "--yes")
	for _, reason := range reasons {
		if got.status != command.StatusError || !strings.Contains(got.stderr, reason) {
			c.t.Errorf("%+v, want %q", got, reason)
		}
	}
}

func TestRedriveRefusesAbortedRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, "errors.deadletterqueue.topic.name=dead", "share.delivery.count.limit=2")
		c.ok("", "topic", "create", "dead", "t", "-p", "1")
		c.beginTxn("x", "trimmed")(kgo.TryAbort)
		c.beginTxn("x", "aborted")(kgo.TryAbort)
		c.beginTxn("x", "committed")(kgo.TryCommit)
		end := c.beginTxn("x", "open")
		c.ok("", "queue", "consume", "q", "t", "-e", "--exec", "false")
		c.ok("", "topic", "trim", "t", "--before", "2", "--yes")
		c.ok(`{"value":"unmarked"}`, "put", "dead", "-H", "__dlq.errors.group=q", "-H", "__dlq.errors.topic=t",
			"-H", "__dlq.errors.partition=0", "-H", "__dlq.errors.offset=2")
		c.refusedRedrive("4 letters", "may have been aborted", "its record was aborted", "may yet be aborted")
		end(kgo.TryAbort)
		if got := c.catSorted("--isolation", "committed"); got != "committed committed" {
			t.Errorf("the committed records are %q", got)
		}
		if got := c.ok("", "dlq", "redrive", "q", "--yes", "--allow-aborted").stdout; !strings.Contains(got, "Redrove 4 letters") {
			t.Errorf("with the flag: %s", got)
		}
	})
}

// The letters are as a broker would have written them before the log was truncated, or as 0.2.0 did.
func TestRedriveRefusesAnotherRecordAtTheOffset(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, "errors.deadletterqueue.topic.name=dead")
		c.ok("", "topic", "create", "dead", "-p", "1")
		c.ok(`{"value":"new","timestamp_ms":1000}`, "put", "jobs", "-f", "json")
		c.ok("", "queue", "reset", "q", "jobs", "--to", "start", "--create", "--yes")
		for _, origin := range []string{
			"offset=0 leader.epoch=7 timestamp=1000", "offset=0 leader.epoch=0 timestamp=999", "offset=1 leader.epoch=0 timestamp=1000", "offset=0",
		} {
			letter := &kgo.Record{Topic: "dead"}
			for header := range strings.FieldsSeq("group=q topic=jobs partition=0 " + origin) {
				name, value, _ := strings.Cut(header, "=")
				letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
			}
			if err := c.NewClient().ProduceSync(t.Context(), letter).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		c.refusedRedrive("4 letters", "now has another record", "offset 1 of jobs-0 no longer exists", "--allow-unverified")
		if got := c.run("", "dlq", "redrive", "q", "--allow-unverified").stdout; !strings.Contains(got, "redrive 1 letter") {
			t.Errorf("with the flag: %s", got)
		}
	})
}

func TestRedriveToACompactedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, "errors.deadletterqueue.topic.name=dead", "share.delivery.count.limit=2")
		c.ok("", "topic", "create", "dead", "-p", "1")
		c.ok("", "topic", "create", "t", "-p", "1", "-c", "cleanup.policy=compact,delete")
		c.ok(`{"key":"expired","value":"old"} {"key":"changed","value":"old"} {"key":"deleted","value":"old"} {"key":"same","value":"old"}`, "put", "t", "-f", "json")
		c.ok("", "queue", "consume", "q", "t", "-e", "--exec", "false")
		c.ok(`{"key":"changed","value":"new"} {"key":"deleted","value":null}`, "put", "t", "-f", "json")
		c.ok("", "topic", "trim", "t", "--before", "1", "--yes")
		c.refusedRedrive("3 letters", "no longer has its key", "its key at offset 4", "its key at offset 5")
		if got := c.ok("", "cat", "t", "-e", "--from", "6", "-f", "%k ").stdout; got != "same " {
			t.Errorf("the redriven keys are %q", got)
		}
		if got := c.ok("", "dlq", "redrive", "q", "--yes", "--allow-stale").stdout; !strings.Contains(got, "Redrove 3 letters") {
			t.Errorf("with the flag: %s", got)
		}
	})
}
