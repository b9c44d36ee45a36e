package diskcmd

import (
	"context"
	"fmt"
	"io"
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
	"github.com/moldau/moldau/internal/kafka/balance"
)

// NewCommand returns moldau disk.
func NewCommand(env *command.Env) *cobra.Command {
	return command.Group("disk", "List and drain the brokers' data directories", listCommand(env), drainCommand(env))
}

func listCommand(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:     "ls [BROKER...]",
		Aliases: []string{"list"},
		Short:   "List the data directories, how full they are, and when they will be full",
		Long: `List the data directories of the named brokers, or of all, and the moves between them.

DATA is the size of the replicas. USED, FREE and GROWTH are of the whole file system. GROWTH leaves out moves,
and the ups and downs of retention. A "?" marks a time that reaches much further than the growth has lasted.`,
		Args: command.Args(0, -1, ""),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			brokers, err := command.ParseNodeIDs(args)
			if err != nil {
				return err
			}
			return client.WithSeed(cmd.Context(), func(ctx context.Context, kafka *kgo.Client, seed kmsg.Requestor) error {
				dirs, warnings, err := admin.ListDataDirs(ctx, kafka, seed, brokers)
				if err != nil {
					return err
				}
				for _, warning := range warnings {
					env.Warn("the list is incomplete: " + warning)
				}
				if output.JSON() {
					return display.PrintJSON(env.Stdout, dirs)
				}
				return printDirs(env.Stdout, dirs)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteBrokers
	return cmd
}

func printDirs(w io.Writer, dirs []admin.DataDir) error {
	tab := display.NewTable(w, "BROKER", "DIR", "STATE", "REPLICAS", "DATA", "USED", "FREE", "GROWTH", "FULL IN")
	var notes []string
	for _, d := range dirs {
		if d.State == admin.DirOffline {
			tab.Row(d.Broker, d.Dir, d.State, "-", "-", "-", "-", "-", "-")
			continue
		}
		used, free := "-", "-"
		if d.TotalBytes > 0 {
			used = fmt.Sprintf("%.0f%%", 100-100*float64(d.FreeBytes)/float64(d.TotalBytes))
			free = prose.Bytes(d.FreeBytes)
		}
		growth, fullIn := forecastTexts(d.Forecast)
		tab.Row(d.Broker, d.Dir, d.State, d.Replicas, prose.Bytes(d.ReplicaBytes), used, free, growth, fullIn)
		notes = append(notes, notesOn(d)...)
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	notes = append(notes, haltedBrokers(dirs)...)
	if len(notes) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
	if !slices.ContainsFunc(dirs, func(d admin.DataDir) bool { return len(d.Moves) > 0 }) {
		return nil
	}
	fmt.Fprintln(w)
	return printMoves(w, dirs...)
}

func forecastTexts(f *balance.Forecast) (growth, fullIn string) {
	if f == nil {
		return "-", "-"
	}
	growth = prose.Bytes(int64(f.BytesPerSecond)) + "/s"
	if f.FullInSeconds == nil {
		return growth, "-"
	}
	fullIn = prose.Duration(time.Duration(*f.FullInSeconds) * time.Second)
	if !f.Firm {
		fullIn += "?"
	}
	return growth, fullIn
}

func notesOn(d admin.DataDir) (notes []string) {
	if len(d.SharesDisk) > 0 && d.Dir < slices.Min(d.SharesDisk) {
		notes = append(notes, fmt.Sprintf("Broker %d: %s is on the same file system as %s.", d.Broker, d.Dir, strings.Join(d.SharesDisk, ", ")))
	}
	if d.Stuck != "" {
		notes = append(notes, fmt.Sprintf("Broker %d: replicas should leave %s, but %s.", d.Broker, d.Dir, d.Stuck))
	}
	if d.Drain {
		for _, kept := range remains(d.Other) {
			notes = append(notes, fmt.Sprintf("Broker %d: %s still holds %s.", d.Broker, d.Dir, kept.What))
		}
	}
	return notes
}

func haltedBrokers(dirs []admin.DataDir) (notes []string) {
	for _, d := range dirs {
		if d.Halted {
			notes = append(notes, fmt.Sprintf("Broker %d: a disk is not mounted, replaced or out of date; see moldau cluster health.", d.Broker))
		}
	}
	return slices.Compact(notes)
}

func printMoves(w io.Writer, dirs ...admin.DataDir) error {
	tab := display.NewTable(w, "BROKER", "TOPIC", "PARTITION", "FROM", "TO", "LEFT", "REASON")
	for _, d := range dirs {
		for _, m := range d.Moves {
			tab.Row(d.Broker, m.Topic, m.Partition, d.Dir, m.To, prose.Bytes(m.BytesLeft), string(m.Reason))
		}
	}
	return tab.Flush()
}
