package command

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
)

// Group returns a command that only holds subcommands.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  NoSuchCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	g.AddCommand(commands...)
	return g
}

// NoSuchCommand rejects the arguments of a command that only holds subcommands, which cobra would
// silently accept. The error suggests a similar command.
func NoSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	text := fmt.Sprintf("unknown command %q", cmd.CommandPath()+" "+args[0])
	if cmd.SuggestionsMinimumDistance <= 0 {
		cmd.SuggestionsMinimumDistance = 2
	}
	if ours, known := kafkaCommandNames[args[0]]; known && (!cmd.HasParent() || cmd.Name() == "topic") {
		text += fmt.Sprintf("; did you mean %q?", "moldau "+ours)
	} else if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		text += fmt.Sprintf("; did you mean %q?", cmd.CommandPath()+" "+near[0])
	}
	return Usagef("%s", text)
}

// Args returns a check that there are between least and most arguments. A negative most means no
// limit. what describes the arguments in the error.
func Args(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return Usagef("missing argument; %s takes %s", cmd.CommandPath(), what)
		case most >= 0 && len(args) > most:
			return Usagef("unexpected argument %q; %s takes %s", args[most], cmd.CommandPath(), what)
		}
		return nil
	}
}

// ParseNodeIDs parses arguments that are distinct node ids.
func ParseNodeIDs(args []string) (nodes []int32, err error) {
	for _, arg := range args {
		id, err := strconv.ParseInt(arg, 10, 32)
		if err != nil || id < 0 {
			return nil, Usagef("%q is not a node.id", arg)
		}
		if slices.Contains(nodes, int32(id)) {
			return nil, Usagef("node %d is named twice", id)
		}
		nodes = append(nodes, int32(id))
	}
	return nodes, nil
}
