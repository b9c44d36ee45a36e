package txncmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewCommand returns the command moldau txn.
func NewCommand(env *command.Env) *cobra.Command {
	return command.Group("txn", "List, describe and abort transactions", txnList(env), txnDescribe(env), txnAbort(env))
}

func txnList(env *command.Env) *cobra.Command {
	client, output, hanging := remote.Brokers{Env: env}, command.OutputFlag{}, false
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List transactional ids, or hanging transactions",
		Long: `List the transactional ids that the coordinators know, each with the state of its latest transaction.

With --hanging, list the transactions that are open in a partition although no coordinator is going to
end them. Such a transaction blocks read_committed consumers and compaction until moldau txn abort ends it.`,
		Args: command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if hanging {
					return listHanging(ctx, env, client, &output)
				}
				return listTxns(ctx, env, client, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().BoolVar(&hanging, "hanging", false, "list the open transactions that no coordinator is going to end")
	return cmd
}

func listTxns(ctx context.Context, env *command.Env, client *kgo.Client, output *command.OutputFlag) error {
	listed, err := admin.ListTxns(ctx, client)
	if err != nil {
		return fmt.Errorf("%w; run moldau cluster health to find the cause", err)
	}
	list := []admin.ListedTxn{}
	for _, t := range listed.Sorted() {
		list = append(list, admin.ListedTxn{TransactionalID: t.TxnID, State: t.State, ProducerID: t.ProducerID, Coordinator: t.Coordinator})
	}
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "TRANSACTIONAL ID", "STATE", "PRODUCER ID", "COORDINATOR")
	for _, t := range list {
		tab.Row(t.TransactionalID, t.State, t.ProducerID, t.Coordinator)
	}
	return tab.Flush()
}

// listHanging prints what it finds even if some partitions cannot be checked, and fails then.
func listHanging(ctx context.Context, env *command.Env, client *kgo.Client, output *command.OutputFlag) error {
	topics, err := admin.FetchTopics(ctx, client, nil)
	if err != nil {
		return fmt.Errorf("reading metadata: %w", err)
	}
	open, unchecked := admin.FindOpenTxns(ctx, client, admin.PartitionLeaders(topics))
	if open, err = admin.FindOwners(ctx, client, open); err != nil {
		return fmt.Errorf("%w; run moldau cluster health to find the cause", err)
	}
	open = slices.DeleteFunc(open, func(t admin.OpenTxn) bool { return t.Owner != nil })
	return errors.Join(printOpenTxns(env, open, output), unchecked)
}

func printOpenTxns(env *command.Env, open []admin.OpenTxn, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, append([]admin.OpenTxn{}, open...))
	}
	tab := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "START OFFSET", "PRODUCER ID", "EPOCH", "LAST TIMESTAMP")
	for _, t := range open {
		tab.Row(t.Topic, t.Partition, t.StartOffset, t.ProducerID, t.ProducerEpoch, display.TimeText(t.LastTimestampMs))
	}
	return tab.Flush()
}

func txnDescribe(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "describe TRANSACTIONAL_ID...",
		Short: "Show the producer, state and partitions of transactional ids",
		Args:  command.Args(1, -1, "at least one transactional id"),
		RunE: command.Run(func(cmd *cobra.Command, txnIDs []string) error {
			if slices.Contains(txnIDs, "") {
				return command.Usagef("a transactional id cannot be empty")
			}
			return client.WithAdmin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
				described, err := adm.DescribeTransactions(ctx, txnIDs...)
				if err != nil {
					return fmt.Errorf("describing transactions: %w", remote.ExplainTxnsOff(err))
				}
				return printDescribedTxns(env, described, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.Complete(func(ctx context.Context, adm *kadm.Client) ([]string, error) {
		listed, err := adm.ListTransactions(ctx, nil, nil)
		return listed.TransactionalIDs(), err
	})
	return cmd
}

func printDescribedTxns(env *command.Env, described kadm.DescribedTransactions, output *command.OutputFlag) error {
	list := []admin.Txn{}
	var errs []error
	for _, t := range described.Sorted() {
		switch {
		case errors.Is(t.Err, kerr.TransactionalIDNotFound):
			errs = append(errs, fmt.Errorf("transactional id %q does not exist; list them with moldau txn ls", t.TxnID))
		case t.Err != nil:
			errs = append(errs, fmt.Errorf("transactional id %q: %w", t.TxnID, remote.ExplainTxnsOff(t.Err)))
		default:
			list = append(list, admin.NewTxn(t))
		}
	}
	if output.JSON() {
		return errors.Join(append(errs, display.PrintJSON(env.Stdout, list))...)
	}
	if len(list) == 0 {
		return errors.Join(errs...)
	}
	tab := display.NewTable(env.Stdout, "TRANSACTIONAL ID", "STATE", "PRODUCER ID", "EPOCH", "COORDINATOR", "STARTED", "TIMEOUT", "PARTITIONS")
	for _, t := range list {
		partitions := "none"
		if len(t.Partitions) > 0 {
			partitions = prose.FirstNames(t.Partitions)
		}
		tab.Row(t.TransactionalID, t.State, t.ProducerID, t.ProducerEpoch, t.Coordinator, display.TimeText(t.StartMs), time.Duration(t.TimeoutMs)*time.Millisecond, partitions)
	}
	return errors.Join(append(errs, tab.Flush())...)
}
