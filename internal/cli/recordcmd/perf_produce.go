package recordcmd

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/kclient"
)

// perfProduceFlags holds the flags of perf produce.
type perfProduceFlags struct {
	loadFlags
	rate   int64 // records a second; 0 for no limit
	linger time.Duration
}

func perfProduce(env *command.Env) *cobra.Command {
	client, output, flags := remote.Brokers{Env: env}, command.OutputFlag{}, perfProduceFlags{}
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write generated records, and report throughput and latency",
		Long: `Write records of random letters, without keys, to an existing topic. They stay there, so use a topic
made for the test. An interrupted run reports what it has measured.

Latency is the time until a record is acknowledged. Without --rate it is mostly the wait in the
client's full buffer. With --rate it counts from when the record was due, so a stall is not hidden.`,
		Example: "  moldau perf produce load -n 1000000 -s 1000\n  moldau perf produce load -d 30s --rate 5000",
		Args:    command.Args(1, 1, "one topic"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if err := flags.check(cmd); err != nil {
				return err
			}
			if flags.rate < 0 || flags.linger < 0 || flags.linger > time.Second {
				return command.Usagef("--rate cannot be negative, and --linger must be between 0 and 1s")
			}
			result, err := measureProduce(cmd.Context(), env, &client, &flags, args[0])
			if result != nil {
				err = errors.Join(err, printPerf(env, result, &output))
			}
			return err
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = command.FirstArgument(client.CompleteTopics)
	flags.add(cmd, 100_000, 1000)
	cmd.Flags().Int64Var(&flags.rate, "rate", 0, "records a second; 0 writes as fast as possible")
	cmd.Flags().DurationVar(&flags.linger, "linger", 5*time.Millisecond, "how long a batch waits for more records")
	return cmd
}

// dueContext carries the time at which a record was due to the record's acknowledgement.
type dueContext struct {
	context.Context
	due time.Time
}

// measureProduce writes with the producer of put. It has a result if any record was acknowledged.
func measureProduce(ctx context.Context, env *command.Env, conn *remote.Brokers, flags *perfProduceFlags, topic string) (*perfResult, error) {
	opts, err := flags.put.options()
	if err != nil {
		return nil, err
	}
	if err := requireTopic(ctx, conn, topic); err != nil {
		return nil, err
	}
	reading, stopReading := context.WithCancel(ctx)
	defer stopReading()
	var latencies histogram
	producer := newProducer(topic, conn.Timeout, func(r *kgo.Record) error {
		latencies.add(time.Since(r.Context.(*dueContext).due))
		return nil
	}, stopReading)
	client, err := conn.Dial(ctx, append(opts, kgo.WithHooks(producer), kgo.ProducerLinger(flags.linger))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	report := newPutReport(env, conn, &flags.put, &command.OutputFlag{}, topic)
	values := flags.values()
	began := time.Now()
	outcome := producer.run(ctx, reading, client, flags.source(reading, values, began, report.bar))
	result := newPerfResult(latencies.count, latencies.count*int64(flags.size), time.Since(began))
	report.bar.Close()
	if result.Ack = latencies.summary(); result.Ack == nil {
		result = nil
	}
	if outcome.cause != nil {
		return result, report.explain(ctx, client, outcome)
	}
	return result, outcome.inputErr
}

// source generates the records, each when it is due.
func (f *perfProduceFlags) source(ctx context.Context, value func() []byte, began time.Time, bar *display.ProgressBar) recordSource {
	var at position
	var shown time.Time
	return func() (*kgo.Record, position, error) {
		now, sent := time.Now(), int64(at.record)
		due := now
		if f.rate > 0 {
			due = began.Add(time.Duration(float64(sent) / float64(f.rate) * float64(time.Second)))
		}
		if f.finished(sent, max(now.Sub(began), due.Sub(began))) {
			return nil, at, io.EOF
		}
		if now.Sub(shown) >= display.RedrawInterval {
			shown = now
			f.show(bar, sent, now.Sub(began))
		}
		at.record++
		if due.After(now) {
			if !kclient.Sleep(ctx, due.Sub(now)) {
				return nil, at, ctx.Err()
			}
		}
		return &kgo.Record{Partition: records.NoPartition, Value: value(), Context: &dueContext{context.Background(), due}}, at, nil
	}
}
