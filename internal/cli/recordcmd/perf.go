package recordcmd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewPerfCommand returns the command moldau perf.
func NewPerfCommand(env *command.Env) *cobra.Command {
	return command.Group("perf", "Measure throughput and latency", perfProduce(env), perfConsume(env), perfLatency(env))
}

// perfResult is what the perf commands print. Bytes are those of keys, values and headers, before
// compression.
type perfResult struct {
	Records          int64           `json:"records"`
	Bytes            int64           `json:"bytes"`
	Seconds          float64         `json:"seconds"`
	RecordsPerSecond float64         `json:"records_per_second"`
	BytesPerSecond   float64         `json:"bytes_per_second"`
	Ack              *latencySummary `json:"ack_latency_ms,omitempty"`
	EndToEnd         *latencySummary `json:"end_to_end_latency_ms,omitempty"`
}

func newPerfResult(records, bytes int64, took time.Duration) *perfResult {
	seconds := max(took, time.Microsecond).Seconds()
	return &perfResult{Records: records, Bytes: bytes, Seconds: seconds, RecordsPerSecond: float64(records) / seconds, BytesPerSecond: float64(bytes) / seconds}
}

func printPerf(env *command.Env, r *perfResult, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, r)
	}
	tab := display.NewTable(env.Stdout, "RECORDS", "MB", "SECONDS", "RECORDS/S", "MB/S")
	tab.Row(r.Records, fmt.Sprintf("%.1f", float64(r.Bytes)/1e6), fmt.Sprintf("%.2f", r.Seconds), fmt.Sprintf("%.0f", r.RecordsPerSecond), fmt.Sprintf("%.1f", r.BytesPerSecond/1e6))
	if err := tab.Flush(); err != nil || r.Ack == nil {
		return err
	}
	fmt.Fprintln(env.Stdout)
	tab = display.NewTable(env.Stdout, "LATENCY (MS)", "MEAN", "P50", "P99", "P99.9", "MAX")
	row := func(name string, s *latencySummary) {
		ms := func(v float64) string { return fmt.Sprintf("%.2f", v) }
		tab.Row(name, ms(s.Mean), ms(s.P50), ms(s.P99), ms(s.P999), ms(s.Max))
	}
	if row("acknowledged", r.Ack); r.EndToEnd != nil {
		row("end to end", r.EndToEnd)
	}
	return tab.Flush()
}

// maxPerfRecordBytes keeps the values that perf generates, and a batch of one, within what a broker
// accepts in a request by default.
const maxPerfRecordBytes = 64 << 20

// loadFlags describe the records that perf writes.
type loadFlags struct {
	count    int64
	duration time.Duration
	size     int
	put      putFlags // --acks, --compression and the batch size
}

func (f *loadFlags) add(cmd *cobra.Command, count int64, size int) {
	fl := cmd.Flags()
	fl.Int64VarP(&f.count, "count", "n", count, "number of records to write")
	fl.DurationVarP(&f.duration, "duration", "d", 0, "write for this long; --count then applies only if it is given")
	fl.IntVarP(&f.size, "size", "s", size, "bytes in each record's value")
	f.put.addDelivery(cmd)
}

func (f *loadFlags) check(cmd *cobra.Command) error {
	switch {
	case f.count < 1:
		return command.Usagef("--count %d: it must be 1 or more", f.count)
	case f.duration <= 0 && cmd.Flags().Changed("duration"):
		return command.Usagef("--duration %v: it must be positive", f.duration)
	case f.size < 0 || f.size > maxPerfRecordBytes:
		return command.Usagef("--size %d: it must be between 0 and %d", f.size, maxPerfRecordBytes)
	case f.size+recordOverhead > int(f.put.batchBytesMax):
		return command.Usagef("--size %d: %v", f.size, recordTooLarge(f.put.batchBytesMax))
	case f.duration > 0 && !cmd.Flags().Changed("count"):
		f.count = 0
	}
	return nil
}

// finished reports whether a run that has written so many records in that time is over.
func (f *loadFlags) finished(records int64, elapsed time.Duration) bool {
	return f.count > 0 && records >= f.count || f.duration > 0 && elapsed >= f.duration
}

// show updates the bar of a run.
func (f *loadFlags) show(bar *display.ProgressBar, records int64, elapsed time.Duration) {
	text := fmt.Sprintf("%d records, %.0f a second", records, float64(records)/max(elapsed, time.Microsecond).Seconds())
	if f.count > 0 {
		bar.Set(records, f.count, text)
	} else {
		bar.Set(int64(elapsed), int64(f.duration), text)
	}
}

// values returns a generator of random upper-case letters, like those of kafka-producer-perf-test. The
// values are consecutive parts of a pool that is larger than a compressor's window, and must not be
// changed.
func (f *loadFlags) values() func() []byte {
	pool := make([]byte, max(8<<20, f.size))
	_, _ = rand.NewChaCha8([32]byte{}).Read(pool) // cannot fail
	for i, b := range pool {
		pool[i] = 'A' + b%26
	}
	rest := pool
	return func() (value []byte) {
		if len(rest) < f.size {
			rest = pool
		}
		value, rest = rest[:f.size], rest[f.size:]
		return value
	}
}

// requireTopic fails unless the topic exists. A test on a topic that a typing error created would
// measure the broker's defaults.
func requireTopic(ctx context.Context, f *remote.Brokers, topic string) error {
	return f.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		topics, err := adm.ListTopics(ctx, topic)
		if err == nil {
			err = topics.Error()
		}
		if err != nil {
			return admin.TopicError(topic, err, "")
		}
		return nil
	})
}
