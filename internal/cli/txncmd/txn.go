package cli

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
	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) txn() *cobra.Command {
	return group("txn", "List, describe and abort transactions", p.txnList(), p.txnDescribe(), p.txnAbort())
}

// withClient runs do with a client, for up to --timeout.
func (f *clientFlags) withClient(ctx context.Context, do func(context.Context, *kgo.Client) error) error {
	client, err := f.dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return f.administer(ctx, client, func(ctx context.Context, _ *kadm.Client) error { return do(ctx, client) })
}

func (p *Program) txnList() *cobra.Command {
	client, output, hanging := clientFlags{p: p}, outputFlag{}, false
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List transactional ids, or hanging transactions",
		Long: `List the transactional ids that the coordinators know, each with the state of its latest transaction.

With --hanging, list the transactions that are open in a partition although no coordinator is going to
end them. Such a transaction blocks read_committed consumers and compaction until moldau txn abort ends it.`,
		Args: names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			return client.withClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if hanging {
					return p.listHanging(ctx, client, &output)
				}
				return p.listTxns(ctx, client, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.Flags().BoolVar(&hanging, "hanging", false, "list the open transactions that no coordinator is going to end")
	return cmd
}

func (p *Program) listTxns(ctx context.Context, client *kgo.Client, output *outputFlag) error {
	listed, err := admin.ListTxns(ctx, client)
	if err != nil {
		return fmt.Errorf("%w; run moldau cluster health to find the cause", err)
	}
	list := []admin.ListedTxn{}
	for _, t := range listed.Sorted() {
		list = append(list, admin.ListedTxn{TransactionalID: t.TxnID, State: t.State, ProducerID: t.ProducerID, Coordinator: t.Coordinator})
	}
	if output.json() {
		return printJSON(p.Stdout, list)
	}
	tab := newTable(p.Stdout, "TRANSACTIONAL ID", "STATE", "PRODUCER ID", "COORDINATOR")
	for _, t := range list {
		tab.row(t.TransactionalID, t.State, t.ProducerID, t.Coordinator)
	}
	return tab.flush()
}

// listHanging prints what it finds even if some partitions cannot be checked, and fails then.
func (p *Program) listHanging(ctx context.Context, client *kgo.Client, output *outputFlag) error {
	topics, err := admin.FetchTopics(ctx, client, nil)
	if err != nil {
		return fmt.Errorf("reading metadata: %w", err)
	}
	open, unchecked := admin.FindOpenTxns(ctx, client, admin.PartitionLeaders(topics))
	if open, err = admin.FindOwners(ctx, client, open); err != nil {
		return fmt.Errorf("%w; run moldau cluster health to find the cause", err)
	}
	open = slices.DeleteFunc(open, func(t admin.OpenTxn) bool { return t.Owner != nil })
	return errors.Join(p.printOpenTxns(open, output), unchecked)
}

func (p *Program) printOpenTxns(open []admin.OpenTxn, output *outputFlag) error {
	if output.json() {
		return printJSON(p.Stdout, append([]admin.OpenTxn{}, open...))
	}
	tab := newTable(p.Stdout, "TOPIC", "PARTITION", "START OFFSET", "PRODUCER ID", "EPOCH", "LAST TIMESTAMP")
	for _, t := range open {
		tab.row(t.Topic, t.Partition, t.StartOffset, t.ProducerID, t.ProducerEpoch, timeText(t.LastTimestampMs))
	}
	return tab.flush()
}

func (p *Program) txnDescribe() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "describe TRANSACTIONAL_ID...",
		Short: "Show the producer, state and partitions of transactional ids",
		Args:  names(1, -1, "at least one transactional id"),
		RunE: run(func(cmd *cobra.Command, txnIDs []string) error {
			if slices.Contains(txnIDs, "") {
				return usagef("a transactional id cannot be empty")
			}
			return client.admin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
				described, err := adm.DescribeTransactions(ctx, txnIDs...)
				if err != nil {
					return fmt.Errorf("describing transactions: %w", explainTxnsOff(err))
				}
				return p.printDescribedTxns(described, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.complete(func(ctx context.Context, adm *kadm.Client) ([]string, error) {
		listed, err := adm.ListTransactions(ctx, nil, nil)
		return listed.TransactionalIDs(), err
	})
	return cmd
}

// explainTxnsOff adds the next step to the error of a cluster that has no transactions.
func explainTxnsOff(err error) error {
	if errors.Is(err, kerr.UnsupportedVersion) {
		return fmt.Errorf("transactions are not enabled on this cluster (%s); run moldau cluster upgrade", admin.ErrorName(err))
	}
	return err
}

func (p *Program) printDescribedTxns(described kadm.DescribedTransactions, output *outputFlag) error {
	list := []admin.Txn{}
	var errs []error
	for _, t := range described.Sorted() {
		switch {
		case errors.Is(t.Err, kerr.TransactionalIDNotFound):
			errs = append(errs, fmt.Errorf("transactional id %q does not exist; list them with moldau txn ls", t.TxnID))
		case t.Err != nil:
			errs = append(errs, fmt.Errorf("transactional id %q: %w", t.TxnID, explainTxnsOff(t.Err)))
		default:
			list = append(list, admin.NewTxn(t))
		}
	}
	if output.json() {
		return errors.Join(append(errs, printJSON(p.Stdout, list))...)
	}
	if len(list) == 0 {
		return errors.Join(errs...)
	}
	tab := newTable(p.Stdout, "TRANSACTIONAL ID", "STATE", "PRODUCER ID", "EPOCH", "COORDINATOR", "STARTED", "TIMEOUT", "PARTITIONS")
	for _, t := range list {
		partitions := "none"
		if len(t.Partitions) > 0 {
			partitions = prose.FirstNames(t.Partitions)
		}
		tab.row(t.TransactionalID, t.State, t.ProducerID, t.ProducerEpoch, t.Coordinator, timeText(t.StartMs), time.Duration(t.TimeoutMs)*time.Millisecond, partitions)
	}
	return errors.Join(append(errs, tab.flush())...)
}
