//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/nodes"
)

// worker runs a workload with package streams, like Worker.java with Kafka Streams.
type worker struct {
	app, topology, inputs string
	records               int64
	seen                  atomic.Int64
	stop                  context.CancelFunc
}

// work takes the arguments of workerArgs. Its last mark includes the final commit and the shutdown,
// which that of Worker.java does not.
func work(args []string) error {
	var (
		w            worker
		brokers, dir string
		exactlyOnce  bool
		commitMs     int64
	)
	_, err := fmt.Sscan(strings.Join(args, " "), &brokers, &w.app, &dir, &w.topology, &w.inputs, &w.records, &exactlyOnce, &commitMs)
	if err != nil {
		return fmt.Errorf("worker arguments %q: %w", args, err)
	}
	opts := []streams.Option{
		streams.Brokers(brokers), streams.StateDir(dir), streams.CommitInterval(time.Duration(commitMs) * time.Millisecond),
		streams.Logger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))),
	}
	if exactlyOnce {
		opts = append(opts, streams.ExactlyOnce())
	}
	app, err := streams.New(w.app, w.define, opts...)
	if err != nil {
		return err
	}
	stopProfile, err := startProfile(w.app)
	if err != nil {
		return err
	}
	defer stopProfile()
	var ctx context.Context
	ctx, w.stop = context.WithCancel(context.Background())
	if err := app.Run(ctx); err != nil {
		return err
	}
	printMark("done", w.seen.Load())
	return nil
}

func (w *worker) define(b *streams.Builder) {
	var in []streams.Stream[string, []byte]
	for topic := range strings.SplitSeq(w.inputs, ",") {
		in = append(in, streams.From(b, streams.NewTopic(topic, streams.String, streams.Bytes)).Peek(w.count))
	}
	out := streams.NewTopic(w.app, streams.String, streams.Bytes)
	switch w.topology {
	case "map":
		streams.MapValues(in[0], invert).To(out)
	case "count":
		in[0].Count("counts").Stream().To(streams.NewTopic(w.app, streams.String, streams.Int64))
	case "join":
		join(in[0], in[1], 50*time.Second).To(out)
	case "long-join":
		join(in[0], in[1], 400*time.Second).To(out)
	case "sliding":
		counts := streams.WindowBy(in[0], streams.Sliding(time.Minute).Grace(grace)).Count("counts")
		counts.Stream().To(streams.NewTopic(w.app, streams.WindowedSerde(streams.String), streams.Int64))
	}
}

const grace = 10 * time.Second

func join(left, right streams.Stream[string, []byte], within time.Duration) streams.Stream[string, []byte] {
	return streams.Join(left, right, "join", streams.Within(within).Grace(grace), func(_ string, value, _ []byte) []byte { return value })
}

func invert(value []byte) []byte {
	inverted := make([]byte, len(value))
	for i, b := range value {
		inverted[i] = ^b
	}
	return inverted
}

func (w *worker) count(string, []byte) {
	switch seen := w.seen.Add(1); seen {
	case 1:
		printMark("first", seen)
	case w.records / 2:
		printMark("warm", seen)
	case w.records:
		w.stop()
	}
}

func printMark(name string, records int64) {
	var usage syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	peak, peakErr := nodes.PeakRSS()
	if err := errors.Join(err, peakErr); err != nil {
		panic(err)
	}
	fmt.Println(name, records, usage.Utime.Nano()+usage.Stime.Nano(), peak)
}

// startProfile writes a CPU profile to the directory that PROFILES names, if that is set.
func startProfile(name string) (stop func(), err error) {
	dir := os.Getenv("PROFILES")
	if dir == "" {
		return func() {}, nil
	}
	f, err := os.Create(filepath.Join(dir, name+".pprof"))
	if err != nil {
		return nil, err
	}
	return func() { pprof.StopCPUProfile(); f.Close() }, pprof.StartCPUProfile(f)
}
