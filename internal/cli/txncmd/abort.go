package txncmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

func txnAbort(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	var partition int32
	var startOffset int64
	cmd := &cobra.Command{
		Use:   "abort TOPIC --partition N --start-offset OFFSET",
		Short: "Abort a hanging transaction",
		Long: `Abort a transaction that moldau txn ls --hanging lists, in one partition. Its records there are never
shown to read_committed consumers, and those after them become readable.

A transaction that its coordinator is going to end is not aborted, because it could then be committed in
some partitions and aborted in others. For the same reason, every coordinator must be available.`,
		Example: `  moldau txn abort orders --partition 3 --start-offset 1042`,
		Args:    command.Args(1, 1, "one topic"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if partition < 0 || startOffset < 0 {
				return command.Usagef("--partition and --start-offset are required, and cannot be negative; moldau txn ls --hanging lists them")
			}
			return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				t, err := findHangingTxn(ctx, client, admin.TopicPartition{Topic: args[0], Partition: partition}, startOffset)
				if err != nil {
					return err
				}
				if err := writeAbortMarker(ctx, client, t); err != nil {
					return fmt.Errorf("aborting the transaction at offset %d of %s: %w; check moldau txn ls --hanging, and try again", startOffset, t.TopicPartition, err)
				}
				if output.JSON() {
					return display.PrintJSON(env.Stdout, t)
				}
				_, err = fmt.Fprintf(env.Stdout, "Aborted the transaction of producer %d at offset %d of %s\n", t.ProducerID, startOffset, t.TopicPartition)
				return err
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "text", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	cmd.Flags().Int32VarP(&partition, "partition", "p", -1, "partition that the transaction hangs in")
	cmd.Flags().Int64Var(&startOffset, "start-offset", -1, "first offset of the transaction in that partition")
	return cmd
}

// findHangingTxn returns the transaction that starts at an offset, or why it must not be aborted.
func findHangingTxn(ctx context.Context, client *kgo.Client, at admin.TopicPartition, startOffset int64) (*admin.OpenTxn, error) {
	leader, err := findLeader(ctx, client, at)
	if err != nil {
		return nil, err
	}
	open, err := admin.FindOpenTxns(ctx, client, map[admin.TopicPartition]int32{at: leader})
	if len(open) > 0 && open[0].Link != "" {
		return nil, fmt.Errorf("nothing was aborted: the transactions in %s are copied by link %s; end them on its source, or run moldau link failover if that is gone",
			at, open[0].Link)
	}
	if err == nil {
		open, err = admin.FindOwners(ctx, client, slices.DeleteFunc(open, func(t admin.OpenTxn) bool { return t.StartOffset != startOffset }))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("nothing was aborted: %w; run moldau cluster health to find the cause, and try again", err)
	case len(open) == 0:
		return nil, fmt.Errorf("no open transaction starts at offset %d of %s; list the hanging ones with moldau txn ls --hanging", startOffset, at)
	case open[0].Owner != nil:
		return nil, fmt.Errorf("the transaction at offset %d of %s is not hanging, and was not aborted: %s", startOffset, at, explainOwner(open[0].Owner))
	}
	return &open[0], nil
}

func findLeader(ctx context.Context, client *kgo.Client, at admin.TopicPartition) (int32, error) {
	topics, err := admin.FetchTopics(ctx, client, []string{at.Topic})
	if err != nil {
		return 0, fmt.Errorf("reading metadata: %w", err)
	}
	for _, t := range topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return 0, admin.TopicError(at.Topic, err, "")
		}
	}
	leaders := admin.PartitionLeaders(topics)
	leader, ok := leaders[at]
	if !ok {
		return 0, fmt.Errorf("topic %q has no partition %d; its partitions are 0 to %d", at.Topic, at.Partition, len(leaders)-1)
	}
	return leader, nil
}

// explainOwner says what a coordinator is doing with a transaction, and how to have it ended.
func explainOwner(t *kadm.DescribedTransaction) string {
	if t.State == "Ongoing" {
		return fmt.Sprintf("transactional id %q has it open; wait until it ends or times out at %s, or start a producer with that transactional id, which aborts it",
			t.TxnID, display.TimeText(admin.TxnDeadline(t).UnixMilli()))
	}
	return fmt.Sprintf("transactional id %q is in state %s, and broker %d is writing its markers; if that does not finish, run moldau cluster health and check the log of that broker",
		t.TxnID, t.State, t.Coordinator)
}

// writeAbortMarker uses the epochs that the partition knows, so it fences neither the producer nor
// its coordinator.
func writeAbortMarker(ctx context.Context, client *kgo.Client, t *admin.OpenTxn) error {
	marker := kadm.TxnMarkers{ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, CoordinatorEpoch: max(t.CoordinatorEpoch, 0)}
	marker.Topics.Add(t.Topic, t.Partition)
	written, err := kadm.NewClient(client).WriteTxnMarkers(ctx, marker)
	if err != nil {
		return err
	}
	result, ok := written[t.ProducerID].Topics[t.Topic].Partitions[t.Partition]
	if !ok {
		return fmt.Errorf("broker %d did not respond for the partition", t.Leader)
	}
	return remote.ExplainTxnsOff(result.Err)
}
