package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

func clusterDrain(env *command.Env) *cobra.Command {
	flags, fewerRacks := reassign.Flags{Client: remote.Brokers{Env: env}}, false
	cmd := &cobra.Command{
		Use:   "drain ID...",
		Short: "Move all replicas off brokers, so that they can be stopped for good",
		Long: `Move all replicas off the named brokers, pinned ones too, and wait until the brokers can be stopped for good.
They get no new replicas until they are unregistered or the drain is cancelled. A broker that is down can be
drained too: its replicas are copied from the others.

The controller runs the moves, so they go on if this command is interrupted. Run it again to wait for them.`,
		Example: "  moldau cluster drain 4 --dry-run\n  moldau cluster drain 4",
		Args:    command.Args(1, -1, "at least one broker id"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			brokers, err := command.ParseNodeIDs(args)
			if err != nil {
				return err
			}
			command := balance.Command{Action: balance.Drain, Brokers: admin.ConvertIDs[ids.NodeID](brokers), FewerRacks: fewerRacks}
			job := reassign.Job{
				InScope:    func(m admin.Move) bool { return admin.Overlap(m.From, brokers) || admin.Overlap(m.To, brokers) },
				Reached:    func(_ string, _ int32, replicas []int32) bool { return !admin.Overlap(replicas, brokers) },
				Finish:     func(ctx context.Context, m *reassign.Client) (string, error) { return afterDrain(ctx, m, brokers) },
				CancelWith: "moldau cluster drain " + strings.Join(args, " ") + " --cancel",
			}
			if flags.Cancel {
				command.Action, job.Finish = balance.Undrain, nil
			}
			return flags.Plan(cmd.Context(), command, job)
		}),
	}
	flags.Add(cmd, "cancel the unfinished moves, and let the brokers have replicas again")
	cmd.ValidArgsFunction = flags.Client.CompleteBrokers
	cmd.Flags().BoolVar(&fewerRacks, "allow-fewer-racks", false, fewerRacksUsage)
	return cmd
}

// afterDrain says what is left to do in order to retire brokers that have no replicas.
func afterDrain(ctx context.Context, m *reassign.Client, brokers []int32) (string, error) {
	var v *admin.Cluster
	err := m.Request(ctx, func(ctx context.Context, _ *kadm.Client) (err error) {
		if v, _, err = admin.DescribeCluster(ctx, m.Kafka, m.Kafka); err != nil {
			return err
		}
		return v.ReadAside(ctx, m.Kafka, brokers)
	})
	if err != nil {
		return "", fmt.Errorf("the drain has finished, but the next steps are unknown: %w; run the command again", err)
	}
	var lines []string
	for _, id := range brokers {
		lines = append(lines, fmt.Sprintf("Broker %d has no replicas. %s", id, stepsToRetire(v, id)))
	}
	return strings.Join(lines, "\n"), nil
}

func stepsToRetire(v *admin.Cluster, id int32) string {
	if steps := v.StepsToRetire(id); steps != "" {
		return "Next: " + steps + "."
	}
	return "Nothing is left to do."
}

// unregisteredBroker is cluster unregister -o json.
type unregisteredBroker struct {
	ID int32 `json:"id"`
}

func clusterUnregister(env *command.Env) *cobra.Command {
	client, output, force := remote.Brokers{Env: env}, command.OutputFlag{}, false
	cmd := &cobra.Command{
		Use:   "unregister ID",
		Short: "Remove a broker that is stopped for good from the cluster",
		Long: `Remove a stopped broker from the cluster, so that it is no longer reported as missing. Drain it first.
A voter of the controller quorum is refused until moldau quorum remove has removed it. If the broker is
started again with its data directories, it registers as drained, and gets no replicas.`,
		Args: command.Args(1, 1, "one broker id"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			brokers, err := command.ParseNodeIDs(args)
			if err != nil {
				return err
			}
			return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				if err := unregister(ctx, client, broker, brokers[0], force); err != nil {
					return fmt.Errorf("cannot unregister broker %d: %w", brokers[0], err)
				}
				if output.JSON() {
					return display.PrintJSON(env.Stdout, unregisteredBroker{brokers[0]})
				}
				fmt.Fprintf(env.Stdout, "Unregistered broker %d.\n", brokers[0])
				return nil
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteBrokers
	cmd.Flags().BoolVar(&force, "force", false, "unregister it even if it still has replicas, which stay assigned to it, or set-aside ones")
	return cmd
}

func unregister(ctx context.Context, client *kgo.Client, broker kmsg.Requestor, id int32, force bool) error {
	v, broker, err := admin.DescribeCluster(ctx, client, broker)
	if err != nil {
		return err
	}
	for _, b := range v.Brokers() {
		if b.ID == id && b.Replicas > 0 && !force {
			return fmt.Errorf("it still has %s; run moldau cluster drain %d first, or give --force", prose.Count(b.Replicas, "replica"), id)
		}
		if b.ID == id && b.State == admin.BrokerUp { // Apache Kafka would accept it
			return fmt.Errorf("it is still up; stop it, and wait until moldau cluster brokers lists it as %s", admin.BrokerFenced)
		}
	}
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = id
	if force {
		wire.ForceField.Set(&req.UnknownTags, true)
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return admin.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}
