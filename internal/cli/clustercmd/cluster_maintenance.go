package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

func clusterMaintenance(env *command.Env) *cobra.Command {
	on := maintenanceCommand(env, (*maintainer).turnOn, &cobra.Command{
		Use:   "on ID...",
		Short: "Move all leadership off nodes, and keep it away",
		Long: `Put nodes in maintenance mode, and wait until they have handed over what they lead. They go on replicating and
voting. The mode lasts across restarts, until moldau cluster maintenance off.

A node still leads what no other can. The command then says so and exits with 1, and the mode stays on.`,
		Example: "  moldau cluster maintenance on 2 && moldau cluster restart-check 2",
		Args:    command.Args(1, -1, "at least one node id"),
	})
	off := maintenanceCommand(env, (*maintainer).turnOff, &cobra.Command{
		Use:   "off ID...",
		Short: "End maintenance mode, and give the brokers their leaderships back",
		Args:  command.Args(1, -1, "at least one node id"),
	})
	status := maintenanceCommand(env, (*maintainer).list, &cobra.Command{
		Use:   "status",
		Short: "List the nodes in maintenance mode, and what they still lead",
		Args:  command.Args(0, 0, "no arguments"),
	})
	return command.Group("maintenance", "Keep leadership away from nodes that you work on", on, off, status)
}

// maintainer runs a subcommand of cluster maintenance.
type maintainer struct {
	env    *command.Env
	client remote.Brokers
	output command.OutputFlag
	nodes  []int32
}

func maintenanceCommand(env *command.Env, run func(*maintainer, context.Context) error, cmd *cobra.Command) *cobra.Command {
	m := &maintainer{env: env, client: remote.Brokers{Env: env}}
	cmd.RunE = command.Run(func(cmd *cobra.Command, args []string) (err error) {
		if m.nodes, err = command.ParseNodeIDs(args); err != nil {
			return err
		}
		return run(m, cmd.Context())
	})
	m.client.Add(cmd)
	m.output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = m.client.CompleteBrokers
	return cmd
}

func (m *maintainer) set(ctx context.Context, on bool) error {
	return m.client.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		return admin.SetMaintenance(ctx, client.SeedBrokers()[0], maintenance.Command{Nodes: m.nodes, On: on})
	})
}

// read returns the status of the named nodes, or else of all that are in maintenance mode.
func (m *maintainer) read(ctx context.Context) (list []admin.MaintenanceStatus, v *admin.Cluster, err error) {
	err = m.client.WithSeed(ctx, func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
		v, _, err = admin.DescribeCluster(ctx, client, broker)
		if err != nil {
			return err
		}
		return v.CheckSeesTopics(ctx, broker)
	})
	if err != nil {
		return nil, nil, err
	}
	nodes := m.nodes
	if len(nodes) == 0 {
		nodes = v.NodesInMaintenance()
	}
	list = []admin.MaintenanceStatus{}
	for _, id := range nodes {
		list = append(list, v.MaintenanceOf(id))
	}
	return list, v, nil
}

func (m *maintainer) turnOn(ctx context.Context) error {
	if err := m.set(ctx, true); err != nil {
		return err
	}
	list, err := m.awaitHandover(ctx)
	if err != nil {
		return fmt.Errorf("maintenance mode is on, but the handover is not confirmed: %w; moldau cluster maintenance status shows how far it is", err)
	}
	if err := m.print(list); err != nil {
		return err
	}
	if slices.ContainsFunc(list, func(s admin.MaintenanceStatus) bool { return len(s.Problems()) > 0 }) {
		return command.ErrSilent
	}
	return nil
}

// awaitHandover gives up once no leadership has moved for --timeout.
func (m *maintainer) awaitHandover(ctx context.Context) ([]admin.MaintenanceStatus, error) {
	movedAt, before := time.Now(), 0
	for {
		overdue := time.Since(movedAt) > m.client.Timeout
		list, v, err := m.read(ctx)
		if err != nil {
			return nil, err
		}
		led, settled := 0, v.HasController()
		for _, s := range list {
			led += s.Leads
			settled = settled && s.Maintenance && !s.HandingOver
		}
		switch {
		case settled:
			return list, nil
		case led != before:
			movedAt, before = time.Now(), led
		case overdue:
			return nil, fmt.Errorf("no leadership has moved for %v", m.client.Timeout)
		}
		time.Sleep(remote.PingPause)
	}
}

func (m *maintainer) turnOff(ctx context.Context) error {
	if err := m.set(ctx, false); err != nil {
		return err
	}
	for _, id := range m.nodes {
		err := m.client.WithSeed(ctx, func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
			return admin.ReturnLeaders(ctx, broker, id)
		})
		if err != nil {
			return fmt.Errorf("maintenance mode is off, but the leaderships have not returned: %w; run moldau partition leader --all", err)
		}
	}
	return m.list(ctx)
}

func (m *maintainer) list(ctx context.Context) error {
	list, v, err := m.read(ctx)
	if err != nil {
		return err
	}
	if v.QuorumErr != nil {
		m.env.Warn(fmt.Sprintf("the active controller is not known, so this may be stale: %v", v.QuorumErr))
	}
	return m.print(list)
}

func (m *maintainer) print(list []admin.MaintenanceStatus) error {
	if m.output.JSON() {
		return display.PrintJSON(m.env.Stdout, list)
	}
	if len(list) == 0 {
		fmt.Fprintln(m.env.Stdout, "No node is in maintenance mode.")
	}
	for _, s := range list {
		fmt.Fprintf(m.env.Stdout, "Node %d is %s, and leads %s.\n", s.ID, describeMode(s), describeLeadership(s))
		display.PrintProblems(m.env.Stdout, "", s.Problems())
	}
	return nil
}

func describeMode(s admin.MaintenanceStatus) string {
	switch {
	case s.ByOperator:
		return "in maintenance mode"
	case s.ByRoll:
		return "in maintenance mode for a roll"
	}
	return "out of maintenance mode"
}

func describeLeadership(s admin.MaintenanceStatus) string {
	var led []string
	if s.Leads > 0 {
		led = append(led, prose.Count(s.Leads, "partition"))
	}
	if s.Controller {
		led = append(led, "the controller quorum")
	}
	if len(led) == 0 {
		return "nothing"
	}
	return strings.Join(led, " and ")
}
