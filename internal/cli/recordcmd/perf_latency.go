package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

func perfLatency(env *command.Env) *cobra.Command {
	client, output, flags := remote.Brokers{Env: env}, command.OutputFlag{}, loadFlags{}
	cmd := &cobra.Command{
		Use:   "latency TOPIC",
		Short: "Measure the time from writing a record to reading it",
		Long: `Write one record at a time to a partition of an existing topic, and wait until it has been read back.
The records stay there, so use a topic made for the test. One more record comes first and is not
measured, because it opens the connections. An interrupted run reports what it has measured.`,
		Example: "  moldau perf latency load\n  moldau perf latency load -d 1m --acks 1 -p 3",
		Args:    command.Args(1, 1, "one topic"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if err := flags.check(cmd); err != nil {
				return err
			}
			if flags.put.acks == "0" {
				return command.Usagef("--acks 0: it must be all or 1, because a record is recognized by its acknowledged offset")
			}
			result, err := measureLatency(cmd.Context(), env, &client, &flags, args[0])
			if result != nil {
				err = errors.Join(err, printPerf(env, result, &output))
			}
			return err
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = command.FirstArgument(client.CompleteTopics)
	flags.add(cmd, 1000, 100)
	cmd.Flags().Int32VarP(&flags.put.partition, "partition", "p", 0, "partition to write to and read from")
	return cmd
}

// measureLatency has a result if any record came back.
func measureLatency(ctx context.Context, env *command.Env, conn *remote.Brokers, flags *loadFlags, topic string) (*perfResult, error) {
	opts, err := flags.put.options()
	if err != nil {
		return nil, err
	}
	ranges, _, err := resolveRanges(ctx, conn, []string{topic}, []int32{flags.put.partition}, admin.Position{Kind: admin.BeforeEnd}, false)
	if err != nil {
		return nil, err
	}
	opts = append(opts, kclient.Consumer()...)
	client, err := conn.Dial(ctx, append(opts, kgo.ProducerLinger(0), kgo.ConsumePartitions(ranges.offsets()), kgo.FetchMaxWait(pollInterval))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	bar, value := env.NewProgressBar(), flags.values()
	defer bar.Clear()
	trip := func() (time.Duration, time.Duration, error) {
		return roundTrip(ctx, client, &kgo.Record{Topic: topic, Partition: flags.put.partition, Value: value()}, remote.DeliveryTimeout(conn.Timeout))
	}
	var acks, trips histogram
	_, _, err = trip()
	began := time.Now()
	for err == nil && !flags.finished(trips.count, time.Since(began)) {
		var acked, read time.Duration
		if acked, read, err = trip(); err == nil {
			acks.add(acked)
			trips.add(read)
			flags.show(bar, trips.count, time.Since(began))
		}
	}
	if trips.count == 0 {
		return nil, err
	}
	result := newPerfResult(trips.count, trips.count*int64(flags.size), time.Since(began))
	result.Ack, result.EndToEnd = acks.summary(), trips.summary()
	return result, err
}

// roundTrip writes r and reads until it comes back. Both times count from before the write.
func roundTrip(ctx context.Context, client *kgo.Client, r *kgo.Record, timeout time.Duration) (acked, read time.Duration, err error) {
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began := time.Now()
	err = client.ProduceSync(waiting, r).FirstErr()
	acked = time.Since(began)
	for err == nil {
		fetches := client.PollFetches(waiting)
		for got := range fetches.RecordsAll() {
			if got.Offset >= r.Offset {
				return acked, time.Since(began), nil
			}
		}
		err = fetches.Err()
	}
	switch {
	case ctx.Err() != nil:
		err = command.ErrInterrupted
	case waiting.Err() != nil:
		err = fmt.Errorf("a record did not come back from %s-%d within %v; run moldau cluster health to find the cause", r.Topic, r.Partition, timeout)
	default:
		err = admin.TopicError(r.Topic, err, "")
	}
	return 0, 0, err
}
