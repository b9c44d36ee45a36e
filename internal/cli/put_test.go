package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestCopyKeepsOldTimestamps(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("old", 1))
		const records = `{"topic":"old","partition":0,"offset":0,"timestamp_ms":0,"key":"","value":null}
{"topic":"old","partition":0,"offset":1,"timestamp_ms":1500000000000,"key":"k","value":"v","headers":[{"name":"h","value":""}]}
`
		if got := b.ok(records, "put", "old", "-f", "json"); got.stderr != "2 records written to old\n" {
			t.Errorf("put to an existing topic: %q", got.stderr)
		}
		got := b.ok(b.ok("", "cat", "old", "-e", "-o", "json").stdout, "put", "copy", "-f", "json")
		if want := "topic \"copy\" did not exist and was created\n2 records written to copy\n"; got.stderr != want {
			t.Errorf("put to a new topic: %q, want %q", got.stderr, want)
		}
		if got, want := b.ok("", "cat", "copy", "-e", "-o", "json").stdout, strings.ReplaceAll(records, `"old"`, `"copy"`); got != want {
			t.Errorf("the copy is\n%swant\n%s", got, want)
		}
	})
}

func TestPutNamesRecordAndReason(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("lines", 1), embedded.Topic("latest", 1, "cleanup.policy=compact"),
			embedded.Topic("small", 1, "max.message.bytes=2000"), embedded.Topic("recent", 1, "message.timestamp.before.max.ms=60000"))
		long := func(n int) string { return strings.Repeat("x", n) + "\n" }
		for _, c := range []struct{ args, in, want string }{
			{"lines", "a\nb\n" + long(1_500_000) + "d\n", "2 records written to lines\nmoldau: line 3: the record is too large for a batch of 1000012 bytes"},
			{"small --batch-bytes 1024", long(1020), "line 1: the record is too large for a batch of 1024 bytes"},
			{"small", "a\n" + long(3000), `line 2: the record of 3000 bytes is too large for topic "small" (MESSAGE_TOO_LARGE); raise its max.message.bytes, which is 2000`},
			{"latest -K :", "a:1\n\nb\n", `line 3: the record has no key, and topic "latest" is compacted`},
			{"recent -f json", "{}\n{\"timestamp_ms\":1000}", "line 2: timestamp 1000 (1970-01-01T00:00:01.000Z) is further from the broker's clock than topic \"recent\" allows with message.timestamp.before.max.ms=60000"},
			{"small -f json", "{}\n{\"partition\":7}", "everything before line 2 was written\nmoldau: line 2: topic \"small\" has no such partition"},
			{"typo -p 7", "a\n", "topic \"typo\" did not exist and was created\n0 records written to typo\n"},
		} {
			if got := b.run(c.in, append([]string{"put"}, strings.Fields(c.args)...)...); got.status != command.StatusError || !strings.Contains(got.stderr, c.want) {
				t.Errorf("put %s: status %d, %s\nwant %s", c.args, got.status, got.stderr, c.want)
			}
		}
		if got := b.ok("", "cat", "lines", "-e").stdout; got != "a\nb\n" {
			t.Errorf("after an oversized line 3 the topic holds %q", got)
		}
	})
}

// The record is above franz-go's default limits for requests and responses.
func TestPutAndCatLargeRecord(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		b := startCluster(t, embedded.Config("socket.request.max.bytes", "200000000"), embedded.Topic("t", 1, "max.message.bytes=200000000", "ack.durability=os"))
		const defaultLimit = 100 << 20
		value := strings.Repeat("x", defaultLimit+1000) + "\n"
		b.ok(value, "put", "t", "--batch-bytes", fmt.Sprint(remote.MaxBatchBytes), "--timeout", "1m")
		if got := b.ok("", "cat", "t", "-e", "--timeout", "1m").stdout; got != value {
			t.Errorf("read %d bytes, wrote %d", len(got), len(value))
		}
	})
}

// silentProgram is connected to a fake broker that never acknowledges a record.
func silentProgram(stdin io.Reader, stderr io.Writer) *Program {
	cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}, NumPartitions: 2}
	return &Program{Stdin: stdin, Stdout: io.Discard, Stderr: stderr, Dial: func(context.Context, string, string) (net.Conn, error) {
		return clitest.DialFake(cfg, ""), nil
	}}
}

// put gives up after twice --timeout, whatever the timestamps, and reads only so much meanwhile.
func TestPutGivesUp(t *testing.T) {
	const want = "record 1 was not acknowledged within 20s"
	const buffered = 32 << 20 // the most that put holds unacknowledged
	for _, c := range []struct{ partition, timestamp string }{
		{"1", "1"},
		{"0", "9000000000000"}, // it has no leader
	} {
		synctest.Test(t, func(t *testing.T) {
			var stderr bytes.Buffer
			in := &clitest.RepeatedInput{Text: c.timestamp + " " + strings.Repeat("x", 500_000) + "\n"}
			begin := time.Now()
			status := silentProgram(in, &stderr).Main(t.Context(), []string{"put", "t", "-b", remote.DevAddress(1), "-p", c.partition, "-f", `%d %v\n`})
			took := time.Since(begin)
			time.Sleep(time.Minute) // until the reader and the fake have noticed that put is gone
			if status != command.StatusError || took < 20*time.Second || took > 22*time.Second || !strings.Contains(stderr.String(), want) {
				t.Errorf("status %d after %v: %s\nwant %s", status, took, stderr.String(), want)
			}
			if in.BytesRead > buffered+2<<20 {
				t.Errorf("read %d bytes that no broker took", in.BytesRead)
			}
		})
	}
}

func TestGivenPartitioner(t *testing.T) {
	p := records.Partitioner().ForTopic("t")
	if got := p.Partition(&kgo.Record{Partition: 5}, 8); got != 5 {
		t.Errorf("partition %d, want the one given", got)
	}
	a := p.Partition(&kgo.Record{Partition: records.NoPartition, Key: []byte("k")}, 8)
	if b := kgo.StickyKeyPartitioner(nil).ForTopic("t").Partition(&kgo.Record{Key: []byte("k")}, 8); a != b || a == 5 {
		t.Errorf("partition %d by key, want %d", a, b)
	}
}

// TestPutIsInterruptedWithoutAnswer: what is on its way has a moment to be acknowledged, and no more.
func TestPutIsInterruptedWithoutAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var errOut bytes.Buffer
		p := silentProgram(nil, &errOut)
		ctx, cancel := context.WithCancel(t.Context())
		begin := time.Now()
		time.AfterFunc(time.Second, cancel)
		status := p.Main(ctx, []string{"put", "-b", remote.DevAddress(1), "-p", "1", "t", "x"})
		if took := time.Since(begin); status != command.StatusError || took > time.Second+2*remote.ResponseGrace || !strings.Contains(errOut.String(), "record 1 was not acknowledged before put was interrupted") {
			t.Errorf("status %d after %v: %s", status, took, errOut.String())
		}
	})
}
