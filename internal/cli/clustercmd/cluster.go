package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) cluster() *cobra.Command {
	return group("cluster", "Check, balance, resize and upgrade a cluster", p.clusterHealth(), p.clusterBrokers(), p.clusterUpgrade(),
		p.clusterBalance(), p.clusterDrain(), p.clusterUnregister(), p.clusterReplicate(), p.clusterRestartCheck())
}

func (p *Program) clusterBrokers() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "brokers",
		Short: "List the brokers with their state and their leader and replica counts",
		Args:  names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			return client.answering(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				v, _, err := admin.DescribeCluster(ctx, client, broker)
				if err != nil {
					return err
				}
				v.Probe(ctx, client)
				if v.Denied() != nil {
					fmt.Fprintf(p.Stderr, "the controller is not shown: %v\n", v.Denied())
				} else if v.QuorumErr != nil {
					fmt.Fprintf(p.Stderr, "no controller responded, so this list may be stale: %v\n", v.QuorumErr)
				}
				if v.LeaderErr != nil {
					fmt.Fprintf(p.Stderr, "the controller, broker %d, did not respond, so this list may be stale: %v\n", v.Quorum.Leader, v.LeaderErr)
				}
				return p.printBrokers(v, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	return cmd
}

func (p *Program) printBrokers(v *admin.Cluster, output *outputFlag) error {
	brokers := v.Brokers()
	if output.json() {
		return printJSON(p.Stdout, brokers)
	}
	tab := newTable(p.Stdout, "ID", "ADDRESS", "RACK", "STATE", "LEADS", "REPLICAS", "IN SYNC")
	for _, b := range brokers {
		state := b.State
		if b.Draining && b.Replicas > 0 {
			state += ", draining"
		} else if b.Draining {
			state += ", drained"
		}
		if b.Controller {
			state += ", controller"
		}
		tab.row(b.ID, orDash(b.Address), orDash(b.Rack), state, b.Leads, b.Replicas, b.InSync)
	}
	if err := tab.flush(); err != nil {
		return err
	}
	if v.Quorum != nil && v.Quorum.Leader >= 0 && !slices.ContainsFunc(brokers, func(b *admin.Broker) bool { return b.Controller }) {
		fmt.Fprintf(p.Stdout, "\nThe controller is node %d, a controller-only node; moldau quorum status lists the voters.\n", v.Quorum.Leader)
	}
	return nil
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
