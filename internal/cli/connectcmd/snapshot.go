package connectcmd

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
)

// snapshotPollInterval is how often --wait asks for progress.
const snapshotPollInterval = 500 * time.Millisecond

func connectSnapshot(env *command.Env) *cobra.Command {
	client, output := remote.REST{Env: env}, command.OutputFlag{}
	var wait, cancel bool
	cmd := &cobra.Command{
		Use:   "snapshot CONNECTOR [TABLE...]",
		Short: "Have a source read tables again while it streams, or show how far it is",
		Long: `Have a source read tables again, while it goes on with their changes. The command returns once the
source has stored the request, which then survives a restart. Without a table, it shows the snapshots
that wait or run, and those that have ended since the task was started. It needs a Moldau worker.`,
		Example: `  moldau connect snapshot shop public.orders --wait
  moldau connect snapshot shop
  moldau connect snapshot shop public.orders --cancel`,
		Args: command.Args(1, -1, "a connector, and its tables if they are to be read"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			ctx, name, tables := cmd.Context(), args[0], args[1:]
			if cancel && len(tables) == 0 {
				return command.Usagef("--cancel needs the tables whose snapshots are to end")
			}
			for _, table := range tables {
				if err := callConnector(ctx, &client, http.MethodPost, name, "/snapshots", rest.SnapshotRequest{Table: table, Cancel: cancel}, nil); err != nil {
					return fmt.Errorf("%s: %w", table, err)
				}
			}
			read := readSnapshots
			if wait {
				read = awaitSnapshots
			}
			list, err := read(ctx, &client, name, tables)
			if err == nil {
				err = printSnapshots(env, list, &output)
			}
			if err == nil && wait {
				err = cancelledSnapshot(list, tables)
			}
			return err
		}),
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the rows are written; fails if the connector stops or a named snapshot is cancelled")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "end the snapshots of the tables instead")
	cmd.MarkFlagsMutuallyExclusive("wait", "cancel")
	cmd.ValidArgsFunction = command.FirstArgument(completeConnectors(&client))
	return cmd
}

// readSnapshots returns those of some tables. It returns all if no table is named, or if the source
// spells one of them differently.
func readSnapshots(ctx context.Context, f *remote.REST, name string, tables []string) (list []store.TableSnapshot, err error) {
	err = callConnector(ctx, f, http.MethodGet, name, "/snapshots", nil, &list)
	unlisted := func(table string) bool {
		return !slices.ContainsFunc(list, func(s store.TableSnapshot) bool { return s.Table == table })
	}
	if len(tables) == 0 || slices.ContainsFunc(tables, unlisted) {
		return list, err
	}
	return slices.DeleteFunc(list, func(s store.TableSnapshot) bool { return !slices.Contains(tables, s.Table) }), err
}

// awaitSnapshots returns the snapshots once all have ended. It outlasts a move of the task.
func awaitSnapshots(ctx context.Context, f *remote.REST, name string, tables []string) ([]store.TableSnapshot, error) {
	bar := f.Env.NewProgressBar()
	defer bar.Close()
	for answered := time.Now(); ; {
		list, err := readSnapshots(ctx, f, name, tables)
		if err == nil {
			i := slices.IndexFunc(list, func(s store.TableSnapshot) bool { return !s.Ended() })
			if i < 0 {
				return list, nil
			}
			answered = time.Now()
			bar.Set(list[i].Rows, max(list[i].EstimatedRows, list[i].Rows), snapshotText(list[i]))
		} else if !remote.HasStatus(err, http.StatusServiceUnavailable) || time.Since(answered) > f.Timeout {
			return nil, err
		}
		if !kclient.Sleep(ctx, snapshotPollInterval) {
			return nil, ctx.Err()
		}
	}
}

// cancelledSnapshot returns an error for a table whose snapshots were all cancelled.
func cancelledSnapshot(list []store.TableSnapshot, tables []string) error {
	done := map[string]bool{}
	for _, s := range list {
		done[s.Table] = done[s.Table] || s.State == "done"
	}
	for _, table := range tables {
		if finished, listed := done[table]; listed && !finished {
			return fmt.Errorf("the snapshot of %s was cancelled", table)
		}
	}
	return nil
}

func printSnapshots(env *command.Env, list []store.TableSnapshot, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "TABLE", "STATE", "ROWS", "ESTIMATED", "REASON")
	for _, s := range list {
		estimate := "-"
		if s.EstimatedRows >= 0 {
			estimate = strconv.FormatInt(s.EstimatedRows, 10)
		}
		tab.Row(s.Table, s.State, s.Rows, estimate, s.Reason)
	}
	return tab.Flush()
}

func snapshotText(s store.TableSnapshot) string {
	if s.EstimatedRows < 0 {
		return fmt.Sprintf("%s: %s, %d rows", s.Table, s.State, s.Rows)
	}
	return fmt.Sprintf("%s: %s, %d of about %d rows", s.Table, s.State, s.Rows, s.EstimatedRows)
}

// snapshotNotes describes the first snapshot that has not ended, and counts the others.
func snapshotNotes(list []store.TableSnapshot) []string {
	open := slices.DeleteFunc(slices.Clone(list), store.TableSnapshot.Ended)
	if len(open) == 0 {
		return nil
	}
	first := open[max(0, slices.IndexFunc(open, func(s store.TableSnapshot) bool { return s.State == "running" }))]
	note := "has a snapshot of " + snapshotText(first)
	if len(open) > 1 {
		note += fmt.Sprintf("; %d more to come", len(open)-1)
	}
	return []string{note}
}
