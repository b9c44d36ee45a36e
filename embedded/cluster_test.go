package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want one with %q", err, want)
	}
}

// patient returns a context that ends a test that would otherwise hang.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func client(t *testing.T, b *embedded.Cluster, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return testclient.New(t, append(opts, kgo.SeedBrokers(b.Addrs()...), kgo.MetadataMinAge(50*time.Millisecond))...)
}

// produce writes a value to topic "t".
func produce(t *testing.T, b *embedded.Cluster, value string) {
	t.Helper()
	cl := client(t, b, kgo.DefaultProduceTopic("t"))
	defer cl.Close()
	testclient.Must(t, cl.ProduceSync(patient(t), kgo.StringRecord(value)).FirstErr())
}

// consume expects these values next in topic "t" for group "g", and commits them.
func consume(t *testing.T, b *embedded.Cluster, want ...string) {
	t.Helper()
	cl := client(t, b, kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"), kgo.FetchMaxWait(50*time.Millisecond))
	defer cl.Close()
	var got []string
	for ctx := patient(t); len(got) < len(want) && ctx.Err() == nil; {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Fatalf("consumed %q, want %q", got, want)
	}
	testclient.Must(t, cl.CommitUncommittedOffsets(patient(t)))
}

// forSizes runs test in virtual time, with one node and with three.
func forSizes(t *testing.T, test func(t *testing.T, nodes int)) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprintf("nodes=%d", nodes), func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) { test(t, nodes) })
		})
	}
}

// The first request to each node succeeds: nothing here is retried.
func TestReadyAtStart(t *testing.T) {
	forSizes(t, func(t *testing.T, nodes int) {
		b := embedded.Start(t, embedded.Nodes(nodes), embedded.Topic("t", 4))
		for _, node := range client(t, b).SeedBrokers() {
			meta, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), node)
			testclient.Must(t, err)
			led := map[string]int{}
			for _, topic := range meta.Topics {
				for _, p := range topic.Partitions {
					if p.Leader > 0 && len(p.ISR) == nodes {
						led[*topic.Topic]++
					}
				}
			}
			if want := map[string]int{"t": 4, "__consumer_offsets": nodes}; !maps.Equal(led, want) || len(meta.Brokers) != nodes {
				t.Errorf("%d brokers and partitions %v, want %d and %v", len(meta.Brokers), led, nodes, want)
			}
			groups, err := kmsg.NewPtrListGroupsRequest().RequestWith(t.Context(), node)
			if err != nil || groups.ErrorCode != 0 {
				t.Errorf("listing groups: %+v, %v", groups, err)
			}
		}
	})
}

func TestConfigsApply(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := embedded.Start(t, embedded.Config("message.max.bytes", "1"), embedded.Config("message.max.bytes", "5000"),
			embedded.Topic("t", 1), embedded.Topic("t", 1, "cleanup.policy=compact"))
		described, err := kadm.NewClient(client(t, b)).DescribeTopicConfigs(t.Context(), "t")
		testclient.Must(t, err)
		got := map[string]string{}
		for _, c := range described[0].Configs {
			got[c.Key] = c.MaybeValue()
		}
		if got["max.message.bytes"] != "5000" || got["cleanup.policy"] != "compact" {
			t.Errorf("the topic has the configs %v", got)
		}
	})
}

func TestDataDirReopens(t *testing.T) {
	forSizes(t, func(t *testing.T, nodes int) {
		dir := filepath.Join(t.TempDir(), "new")
		opts := []embedded.Option{embedded.Nodes(nodes), embedded.DataDir(dir), embedded.Topic("t", 1)}
		b := embedded.Start(t, opts...)
		produce(t, b, "a")
		consume(t, b, "a")
		produce(t, b, "b")
		_, err := embedded.New(t.Context(), opts...)
		wantError(t, err, dir) // it is locked
		testclient.Must(t, b.Close())

		_, err = embedded.New(t.Context(), embedded.Nodes(4-nodes), embedded.DataDir(dir))
		wantError(t, err, fmt.Sprintf("use Nodes(%d)", nodes))
		consume(t, embedded.Start(t, opts...), "b")
	})
}

func TestRestartKeepsData(t *testing.T) { forSizes(t, restartKeepsData) }

// A crash closes the ports of the operating system, and a restart gets them back.
func TestRealRestartKeepsData(t *testing.T) { restartKeepsData(t, 1) }

func restartKeepsData(t *testing.T, nodes int) {
	b := embedded.Start(t, embedded.Nodes(nodes), embedded.Topic("t", 1))
	produce(t, b, "before the crash")
	testclient.Must(t, b.Crash())
	for _, addr := range b.Addrs() {
		if conn, err := sockets.Dial(t.Context(), "tcp", addr); err == nil {
			conn.Close()
			t.Errorf("%s accepts connections after a crash", addr)
		}
	}
	testclient.Must(t, b.Restart(patient(t)))
	produce(t, b, "before the stop")
	testclient.Must(t, b.Restart(patient(t)))
	consume(t, b, "before the crash", "before the stop")
}

func TestFailover(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := embedded.Start(t, embedded.Nodes(3), embedded.Topic("t", 1))
		var want []string
		for id, down := range []func(...int) error{b.Crash, b.Stop, b.Crash} {
			testclient.Must(t, down(id+1))
			want = append(want, fmt.Sprint("without node ", id+1))
			produce(t, b, want[id])
			testclient.Must(t, b.Restart(patient(t), id+1))
		}
		consume(t, b, want...)

		testclient.Must(t, b.Crash())
		wantError(t, b.Restart(t.Context(), 1, 1), "only 1 of 3 nodes would run")
		wantError(t, b.Stop(4), "there is no node 4")
		testclient.Must(t, b.Close())
		wantError(t, b.Restart(t.Context()), "the cluster is closed")
	})
}

// files returns the content of each file below dir.
func files(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	testclient.Must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		all[path] = string(content)
		return err
	}))
	return all
}

// isSettled reports whether a new broker has done what it writes in the background: it fills its
// reserve of disk space, and its ledger follows the metadata, whose last change is the first producer's id.
func isSettled(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, ".moldau_reserve"))
	if err != nil || info.Size() != log.DefaultReservedBytes {
		return false
	}
	content, err := os.ReadFile(filepath.Join(dir, ".moldau_ledger"))
	if err != nil {
		return false
	}
	ledger, err := custody.DecodeLedger(content)
	return err == nil && ledger.NextProducerID > 0
}

func TestCrashWritesNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		dir := t.TempDir()
		b := embedded.Start(t, embedded.DataDir(dir), embedded.Topic("t", 1),
			embedded.Config("replica.high.watermark.checkpoint.interval.ms", "3600000"))
		produce(t, b, "a")
		for ctx := patient(t); !isSettled(dir); time.Sleep(10 * time.Millisecond) {
			testclient.Must(t, ctx.Err())
		}
		before := files(t, dir)
		testclient.Must(t, b.Crash())
		after := files(t, dir)
		for path := range after {
			if was, ok := before[path]; !ok || was != after[path] {
				t.Errorf("the crash wrote %s", path)
			}
		}
		testclient.Must(t, b.Restart(patient(t)))
		testclient.Must(t, b.Stop())
		if _, clean := files(t, dir)[filepath.Join(dir, ".kafka_cleanshutdown")]; !clean {
			t.Error("Stop did not mark a clean shutdown")
		}
	})
}

func TestBadOptions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "file")
		testclient.Must(t, os.WriteFile(file, nil, 0o666))
		for want, opt := range map[string]embedded.Option{
			"Nodes(0): the number of nodes must be between 1 and 5": embedded.Nodes(0),
			"Nodes(6)":                                embedded.Nodes(6),
			"num.partitions":                          embedded.Config("num.partition", "3"),
			"log.retention.ms":                        embedded.Config("log.retention.ms", "soon"),
			`Config("log.dirs"): the cluster sets`:    embedded.Config("log.dirs", "/data"),
			`Topic("t", 0): the number of partitions`: embedded.Topic("t", 0),
			`Topic("a b"): `:                          embedded.Topic("a b", 1),
			`write the config "compact" as`:           embedded.Topic("t", 1, "compact"),
			"retention.msec":                          embedded.Topic("t", 1, "retention.msec=1"),
			`DataDir("")`:                             embedded.DataDir(""),
			"has a comma":                             embedded.DataDir(filepath.Join(t.TempDir(), "a,b")),
			file:                                      embedded.DataDir(file),
			"Logger(nil)":                             embedded.Logger(nil),
		} {
			_, err := embedded.New(patient(t), opt)
			t.Log(err)
			wantError(t, err, want)
		}
	})
}

func TestCanceledStart(t *testing.T) {
	forSizes(t, func(t *testing.T, nodes int) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := embedded.New(ctx, embedded.Nodes(nodes)); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
	})
}

// fakeTest records what Start does with a test.
type fakeTest struct {
	cleanups []func()
	failed   bool
	output   strings.Builder
}

func (f *fakeTest) Cleanup(do func())            { f.cleanups = append(f.cleanups, do) }
func (f *fakeTest) Errorf(s string, args ...any) { f.failed = true; f.Logf(s, args...) }
func (f *fakeTest) Failed() bool                 { return f.failed }
func (f *fakeTest) Fatalf(s string, args ...any) { f.Errorf(s, args...) }
func (f *fakeTest) Helper()                      {}
func (f *fakeTest) Logf(s string, args ...any)   { fmt.Fprintf(&f.output, s, args...) }

func (f *fakeTest) end() string {
	for _, do := range slices.Backward(f.cleanups) {
		do()
	}
	return f.output.String()
}

func TestLogsOnlyOnFailure(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		var passing, failing, own fakeTest
		failing.failed, own.failed = true, true
		var logs strings.Builder
		embedded.Start(&passing)
		embedded.Start(&failing)
		embedded.Start(&own, embedded.Logger(slog.New(slog.NewTextHandler(&logs, nil))))
		if out := passing.end(); out != "" {
			t.Errorf("a passing test shows %q", out)
		}
		if out := failing.end(); !strings.Contains(out, "node=1") {
			t.Errorf("a failing test shows %q", out)
		}
		if out := own.end(); out != "" || !strings.Contains(logs.String(), "node=1") {
			t.Errorf("with a logger, the test shows %q and the logger got %q", out, logs.String())
		}
	})
}
