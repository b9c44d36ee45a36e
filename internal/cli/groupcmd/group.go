package groupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewCommand returns the command moldau group.
func NewCommand(env *command.Env) *cobra.Command {
	return command.Group("group", "Inspect, reset and remove consumer groups",
		groupList(env), groupDescribe(env), groupLag(env), groupReset(env), groupRemove(env))
}

// showGroups reads the named groups, or all, with their lag, and calls show with what it could read.
// The lag in seconds costs fetches, so it is read only if timed is set.
func showGroups(ctx context.Context, f *remote.Brokers, names []string, timed bool, show func([]*admin.Group) error) error {
	return f.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		bar := f.Env.NewProgressBar()
		defer bar.Clear()
		bar.Set(0, 3, "describing groups")
		groups, err := admin.DescribeGroups(ctx, client, names...)
		if len(groups) == 0 && err != nil {
			return err
		}
		bar.Set(1, 3, "reading the offsets of "+prose.Count(len(groups), "group"))
		err = errors.Join(err, admin.ReadLag(ctx, client, groups))
		var secondsErr error
		if timed {
			bar.Set(2, 3, "reading the timestamps of unread records")
			secondsErr = admin.ReadLagSeconds(ctx, client, groups, time.Now())
		}
		bar.Clear()
		if errors.Is(secondsErr, kerr.ThrottlingQuotaExceeded) {
			f.Env.Warn(secondsErr.Error())
			secondsErr = nil
		}
		return errors.Join(show(groups), err, secondsErr)
	})
}

// listedGroup is one element of group ls -o json.
type listedGroup struct {
	Name         string   `json:"name"`
	Type         string   `json:"type"`
	ProtocolType string   `json:"protocol_type"`
	State        string   `json:"state"`
	Coordinator  int32    `json:"coordinator"`
	Members      int      `json:"members"`
	Topics       []string `json:"topics"`
	Lag          *int64   `json:"lag"`
}

func groupList(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List groups with their state and total lag",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return showGroups(cmd.Context(), &client, nil, false, func(groups []*admin.Group) error { return printGroups(env, groups, &output) })
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

func printGroups(env *command.Env, groups []*admin.Group, output *command.OutputFlag) error {
	list := []listedGroup{}
	for _, g := range groups {
		list = append(list, listedGroup{g.Name, g.Type, g.ProtocolType, g.State, g.Coordinator, len(g.Members), g.Topics(), g.Lag})
	}
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "GROUP", "TYPE", "STATE", "MEMBERS", "TOPICS", "LAG")
	for _, g := range list {
		tab.Row(g.Name, g.Type, g.State, g.Members, len(g.Topics), display.NumberText(g.Lag))
	}
	return tab.Flush()
}

func groupDescribe(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show the members, offsets and lag of groups",
		Args:  command.Args(1, -1, "at least one group"),
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			return showGroups(cmd.Context(), &client, names, true, func(groups []*admin.Group) error {
				if output.JSON() {
					return display.PrintJSON(env.Stdout, groups)
				}
				for i, g := range groups {
					if i > 0 {
						fmt.Fprintln(env.Stdout)
					}
					if err := printGroup(env, g); err != nil {
						return err
					}
				}
				return nil
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteGroups
	return cmd
}

// printGroup numbers the members, because their ids are too long to repeat for each partition.
func printGroup(env *command.Env, g *admin.Group) error {
	fmt.Fprintf(env.Stdout, "Group %s\nType %s, state %s, assignor %s, coordinator %d, lag %s, lag time %s\n", display.SafeText(g.Name),
		g.Type, g.State, display.SafeText(cmp.Or(g.Assignor, "none")), g.Coordinator, display.NumberText(g.Lag), display.SecondsText(g.LagSeconds))
	if r := g.LastRebalance; r != nil {
		age := max(0, time.Since(time.UnixMilli(r.TimeMs)))
		fmt.Fprintf(env.Stdout, "Last rebalance %s ago:\n%s", prose.Duration(age), env.WrapText("  ", "  ", r.Reason))
	}
	if g.IsQueue() {
		fmt.Fprintf(env.Stdout, "This is a share group; see also moldau queue describe %s\n", prose.ShellWord(g.Name))
	}
	numbers := map[string]string{"": "-"}
	if len(g.Members) > 0 {
		fmt.Fprintln(env.Stdout)
		tab := display.NewTable(env.Stdout, "MEMBER", "ID", "CLIENT", "HOST", "PARTITIONS")
		for i, m := range g.Members {
			numbers[m.ID] = strconv.Itoa(i + 1)
			id := m.ID
			if m.InstanceID != "" {
				id = m.InstanceID + " (static)"
			}
			tab.Row(i+1, id, m.ClientID, m.Host, len(m.Assigned))
		}
		if err := tab.Flush(); err != nil {
			return err
		}
	}
	if err := printStreams(env, g); err != nil || len(g.Partitions) == 0 {
		return err
	}
	fmt.Fprintln(env.Stdout)
	tab := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "START", "COMMITTED", "END", "LAG", "LAG TIME", "MEMBER")
	for _, l := range g.Partitions {
		tab.Row(l.Topic, l.Partition, display.NumberText(l.Start), display.NumberText(l.Committed), display.NumberText(l.End), display.NumberText(l.Lag), display.SecondsText(l.LagSeconds), numbers[l.MemberID])
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	printMissed(env, g)
	return nil
}

func printMissed(env *command.Env, g *admin.Group) {
	for _, m := range g.Missed {
		display.PrintProblems(env.Stdout, "Warning: ", []admin.Problem{m.Problem})
	}
}

// laggingGroup is one element of group lag -o json.
type laggingGroup struct {
	Name string `json:"name"`
	admin.GroupLag
}

func groupLag(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "lag [GROUP...]",
		Short: "Show how far groups are behind, in records and in time",
		Long: `Show the lag of groups, or of all groups, in each partition.

LAG is the high watermark minus the committed offset, without records that were deleted. LAG TIME is the age of
the first unread record by this machine's clock, and 0 if every record has been read.`,
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			return showGroups(cmd.Context(), &client, names, true, func(groups []*admin.Group) error { return printLag(env, groups, &output) })
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteGroups
	return cmd
}

func printLag(env *command.Env, groups []*admin.Group, output *command.OutputFlag) error {
	if output.JSON() {
		list := []laggingGroup{}
		for _, g := range groups {
			list = append(list, laggingGroup{g.Name, g.GroupLag})
		}
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "GROUP", "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "LAG TIME")
	for _, g := range groups {
		for _, l := range g.Partitions {
			tab.Row(g.Name, l.Topic, l.Partition, display.NumberText(l.Committed), display.NumberText(l.End), display.NumberText(l.Lag), display.SecondsText(l.LagSeconds))
		}
		if len(g.Missed) > 0 {
			fmt.Fprintf(env.Stderr, "warning: group %q has missed records; moldau group describe %s says which\n", g.Name, prose.ShellWord(g.Name))
		}
	}
	return tab.Flush()
}

func groupRemove(env *command.Env) *cobra.Command {
	client := &remote.Brokers{Env: env}
	remove := func(ctx context.Context, client *kgo.Client, names []string, ifExists bool) ([]admin.DeletedGroup, error) {
		for _, name := range names {
			warnOfState(ctx, env, client, name)
		}
		return admin.DeleteGroups(ctx, client, names, ifExists)
	}
	return RemoveCommand(env, client, remove, &cobra.Command{
		Use:               "rm GROUP...",
		Aliases:           []string{"delete"},
		Short:             "Delete groups that have no members, with their offsets",
		Args:              command.Args(1, -1, "at least one group"),
		ValidArgsFunction: client.CompleteGroups,
	})
}

// RemoveCommand completes cmd as group rm or queue rm.
func RemoveCommand(env *command.Env, client *remote.Brokers, remove func(context.Context, *kgo.Client, []string, bool) ([]admin.DeletedGroup, error), cmd *cobra.Command) *cobra.Command {
	output, ifExists := command.OutputFlag{}, false
	cmd.RunE = command.Run(func(cmd *cobra.Command, names []string) error {
		return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
			list, err := remove(ctx, client, names, ifExists)
			if output.JSON() {
				return errors.Join(err, display.PrintJSON(env.Stdout, list))
			}
			if len(list) == 0 {
				return err
			}
			tab := display.NewTable(env.Stdout, "GROUP", "RESULT")
			for _, g := range list {
				result := "deleted"
				if !g.Existed {
					result = "does not exist"
				}
				tab.Row(g.Name, result)
			}
			return errors.Join(err, tab.Flush())
		})
	})
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do not fail if a group does not exist")
	return env.AskToDelete(cmd, "group", "with all offsets")
}
