package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) consumerGroup() *cobra.Command {
	return group("group", "Inspect, reset and remove consumer groups",
		p.groupList(), p.groupDescribe(), p.groupLag(), p.groupReset(), p.groupRemove())
}

// showGroups reads the named groups, or all, with their lag, and calls show with what it could read.
// The lag in seconds costs fetches, so it is read only if timed is set.
func (f *clientFlags) showGroups(ctx context.Context, names []string, timed bool, show func([]*admin.Group) error) error {
	return f.withClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		bar := f.p.newProgressBar()
		defer bar.clear()
		bar.set(0, 3, "describing groups")
		groups, err := admin.DescribeGroups(ctx, client, names...)
		if len(groups) == 0 && err != nil {
			return err
		}
		bar.set(1, 3, "reading the offsets of "+prose.Count(len(groups), "group"))
		err = errors.Join(err, admin.ReadLag(ctx, client, groups))
		if timed {
			bar.set(2, 3, "reading the timestamps of unread records")
			err = errors.Join(err, admin.ReadLagSeconds(ctx, client, groups, time.Now()))
		}
		bar.clear()
		return errors.Join(show(groups), err)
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

func (p *Program) groupList() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List groups with their state and total lag",
		Args:    names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			return client.showGroups(cmd.Context(), nil, false, func(groups []*admin.Group) error { return p.printGroups(groups, &output) })
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	return cmd
}

func (p *Program) printGroups(groups []*admin.Group, output *outputFlag) error {
	list := []listedGroup{}
	for _, g := range groups {
		list = append(list, listedGroup{g.Name, g.Type, g.ProtocolType, g.State, g.Coordinator, len(g.Members), g.Topics(), g.Lag})
	}
	if output.json() {
		return printJSON(p.Stdout, list)
	}
	tab := newTable(p.Stdout, "GROUP", "TYPE", "STATE", "MEMBERS", "TOPICS", "LAG")
	for _, g := range list {
		tab.row(g.Name, g.Type, g.State, g.Members, len(g.Topics), numberText(g.Lag))
	}
	return tab.flush()
}

// numberText prints a number that may be unknown.
func numberText(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

// secondsText prints a length of time that may be unknown.
func secondsText(seconds *float64) string {
	if seconds == nil {
		return "-"
	}
	return prose.Duration(time.Duration(*seconds * float64(time.Second)))
}

func (p *Program) groupDescribe() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show the members, offsets and lag of groups",
		Args:  names(1, -1, "at least one group"),
		RunE: run(func(cmd *cobra.Command, names []string) error {
			return client.showGroups(cmd.Context(), names, true, func(groups []*admin.Group) error {
				if output.json() {
					return printJSON(p.Stdout, groups)
				}
				for i, g := range groups {
					if i > 0 {
						fmt.Fprintln(p.Stdout)
					}
					if err := p.printGroup(g); err != nil {
						return err
					}
				}
				return nil
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeGroups
	return cmd
}

// printGroup numbers the members, because their ids are too long to repeat for each partition.
func (p *Program) printGroup(g *admin.Group) error {
	fmt.Fprintf(p.Stdout, "Group %s\nType %s, state %s, assignor %s, coordinator %d, lag %s, lag time %s\n", safeText(g.Name),
		g.Type, g.State, safeText(cmp.Or(g.Assignor, "none")), g.Coordinator, numberText(g.Lag), secondsText(g.LagSeconds))
	if r := g.LastRebalance; r != nil {
		age := max(0, time.Since(time.UnixMilli(r.TimeMs)))
		fmt.Fprintf(p.Stdout, "Last rebalance %s ago:\n%s", prose.Duration(age), p.wrapText("  ", "  ", r.Reason))
	}
	if g.IsQueue() {
		fmt.Fprintf(p.Stdout, "This is a share group; see also moldau queue describe %s\n", prose.ShellWord(g.Name))
	}
	numbers := map[string]string{"": "-"}
	if len(g.Members) > 0 {
		fmt.Fprintln(p.Stdout)
		tab := newTable(p.Stdout, "MEMBER", "ID", "CLIENT", "HOST", "PARTITIONS")
		for i, m := range g.Members {
			numbers[m.ID] = strconv.Itoa(i + 1)
			id := m.ID
			if m.InstanceID != "" {
				id = m.InstanceID + " (static)"
			}
			tab.row(i+1, id, m.ClientID, m.Host, len(m.Assigned))
		}
		if err := tab.flush(); err != nil {
			return err
		}
	}
	if len(g.Partitions) == 0 {
		return nil
	}
	fmt.Fprintln(p.Stdout)
	tab := newTable(p.Stdout, "TOPIC", "PARTITION", "START", "COMMITTED", "END", "LAG", "LAG TIME", "MEMBER")
	for _, l := range g.Partitions {
		tab.row(l.Topic, l.Partition, numberText(l.Start), numberText(l.Committed), numberText(l.End), numberText(l.Lag), secondsText(l.LagSeconds), numbers[l.MemberID])
	}
	if err := tab.flush(); err != nil {
		return err
	}
	p.printMissed(g)
	return nil
}

func (p *Program) printMissed(g *admin.Group) {
	for _, m := range g.Missed {
		p.printProblems("Warning: ", []admin.Problem{m.Problem})
	}
}

// laggingGroup is one element of group lag -o json.
type laggingGroup struct {
	Name string `json:"name"`
	admin.GroupLag
}

func (p *Program) groupLag() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "lag [GROUP...]",
		Short: "Show how far groups are behind, in records and in time",
		Long: `Show the lag of groups, or of all groups, in each partition.

LAG is the high watermark minus the committed offset, without records that were deleted. LAG TIME is the age of
the first unread record by this machine's clock, and 0 if every record has been read.`,
		RunE: run(func(cmd *cobra.Command, names []string) error {
			return client.showGroups(cmd.Context(), names, true, func(groups []*admin.Group) error { return p.printLag(groups, &output) })
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeGroups
	return cmd
}

func (p *Program) printLag(groups []*admin.Group, output *outputFlag) error {
	if output.json() {
		list := []laggingGroup{}
		for _, g := range groups {
			list = append(list, laggingGroup{g.Name, g.GroupLag})
		}
		return printJSON(p.Stdout, list)
	}
	tab := newTable(p.Stdout, "GROUP", "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "LAG TIME")
	for _, g := range groups {
		for _, l := range g.Partitions {
			tab.row(g.Name, l.Topic, l.Partition, numberText(l.Committed), numberText(l.End), numberText(l.Lag), secondsText(l.LagSeconds))
		}
		if len(g.Missed) > 0 {
			fmt.Fprintf(p.Stderr, "warning: group %q has missed records; moldau group describe %s says which\n", g.Name, prose.ShellWord(g.Name))
		}
	}
	return tab.flush()
}

func (p *Program) groupRemove() *cobra.Command {
	client := &clientFlags{p: p}
	return p.removeCommand(client, admin.DeleteGroups, &cobra.Command{
		Use:               "rm GROUP...",
		Aliases:           []string{"delete"},
		Short:             "Delete groups that have no members, with their offsets",
		Args:              names(1, -1, "at least one group"),
		ValidArgsFunction: client.completeGroups,
	})
}

// removeCommand completes cmd as group rm or queue rm.
func (p *Program) removeCommand(client *clientFlags, remove func(context.Context, *kgo.Client, []string, bool) ([]admin.DeletedGroup, error), cmd *cobra.Command) *cobra.Command {
	output, ifExists := outputFlag{}, false
	cmd.RunE = run(func(cmd *cobra.Command, names []string) error {
		return client.withClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
			list, err := remove(ctx, client, names, ifExists)
			if output.json() {
				return errors.Join(err, printJSON(p.Stdout, list))
			}
			if len(list) == 0 {
				return err
			}
			tab := newTable(p.Stdout, "GROUP", "RESULT")
			for _, g := range list {
				result := "deleted"
				if !g.Existed {
					result = "does not exist"
				}
				tab.row(g.Name, result)
			}
			return errors.Join(err, tab.flush())
		})
	})
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do not fail if a group does not exist")
	return p.askToDelete(cmd, "group", "with all offsets")
}
