package connectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/verify"
)

const connectVerifyHelp = `Compare the tables that a source of changes captures with the copies that a SQL sink keeps, while both
run, and name the rows that are changed, missing or extra in the copy. A worker reads both databases.
A row that the source changes all the time is undecided. Name tables as SCHEMA.TABLE, or for MySQL
as DATABASE.TABLE; by default all are compared.

The exit status is 0 if all is equal, 1 if rows differ or the command fails, and 3 if no row is known
to differ but some rows, columns or tables could not be compared.`

const (
	// verifyTimeout replaces the usual default of --timeout, because the worker reads whole tables.
	verifyTimeout = 24 * time.Hour
	// repairKeys is the most keys in one request for a snapshot.
	repairKeys = 100
)

func connectVerify(env *command.Env) *cobra.Command {
	client, output := remote.REST{Env: env}, command.OutputFlag{}
	var repair bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:     "verify SOURCE SINK [TABLE...]",
		Short:   "Compare a database with its copy, and name the rows that differ",
		Long:    connectVerifyHelp,
		Example: "  moldau connect verify shop shop-copy\n  moldau connect verify shop shop-copy public.orders --repair",
		Args:    command.Args(2, -1, "a source, a sink and optionally tables"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if wait < time.Millisecond {
				return command.Usagef("--wait must be at least 1ms")
			}
			tables, err := verifyConnector(cmd.Context(), &client, args[0], rest.VerifyRequest{Sink: args[1], Tables: args[2:], WaitMs: wait.Milliseconds()})
			if err != nil {
				return err
			}
			if err := printVerification(env, tables, &output); err != nil {
				return err
			}
			return concludeVerification(cmd.Context(), &client, args[0], tables, repair)
		}),
	}
	client.AddForConnect(cmd)
	client.Timeout = verifyTimeout
	cmd.Flags().Lookup("timeout").DefValue = verifyTimeout.String()
	output.Add(cmd, "table", "json")
	cmd.Flags().BoolVar(&repair, "repair", false, "have the source send the rows that differ again")
	cmd.Flags().DurationVar(&wait, "wait", rest.DefaultVerifyWait, "how long the copy may take to catch up with the source")
	cmd.ValidArgsFunction = completeConnectors(&client)
	return cmd
}

func verifyConnector(ctx context.Context, f *remote.REST, source string, request rest.VerifyRequest) ([]verify.TableReport, error) {
	var response rest.VerifyResponse
	if err := f.Call(ctx, http.MethodPost, "/connectors/"+url.PathEscape(source)+"/verify", request, &response); err != nil {
		return nil, err
	}
	if len(response.Tables) == 0 {
		return nil, errors.New(cmp.Or(response.Error, "the worker has compared no table"))
	}
	return response.Tables, nil
}

func printVerification(env *command.Env, tables []verify.TableReport, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, rest.VerifyResponse{Tables: tables})
	}
	tab := display.NewTable(env.Stdout, "TABLE", "COPY", "ROWS", "RESULT")
	var details []string
	for _, t := range tables {
		tab.Row(t.Table, cmp.Or(t.Copy, "-"), strconv.FormatInt(t.SourceRows, 10), string(t.Result))
		for _, line := range verificationDetails(t) {
			details = append(details, t.Table+": "+line+"\n")
		}
	}
	if err := tab.Flush(); err != nil || details == nil {
		return err
	}
	_, err := fmt.Fprint(env.Stdout, "\n"+strings.Join(details, ""))
	return err
}

func verificationDetails(t verify.TableReport) (lines []string) {
	for _, row := range t.Rows {
		lines = append(lines, describeRow(t.KeyColumns, row))
	}
	switch {
	case t.Unlisted && len(t.Rows) > 0:
		lines = append(lines, "further rows are not listed")
	case t.Unlisted:
		lines = append(lines, fmt.Sprintf("the rows cannot be listed; the source has %d, and the copy %d", t.SourceRows, t.CopyRows))
	}
	for _, reason := range t.NotCompared {
		lines = append(lines, "not compared: "+reason)
	}
	if len(t.Excluded) > 0 {
		lines = append(lines, "left out of the copy, and not compared: "+strings.Join(t.Excluded, ", "))
	}
	return lines
}

func describeRow(keyColumns []string, row verify.Row) string {
	line := string(row.Finding)
	for i, value := range row.Key[:min(len(row.Key), len(keyColumns))] {
		line += " " + keyColumns[i] + "=" + prose.ShellWord(value)
	}
	if len(row.Columns) > 0 {
		line += " (" + strings.Join(row.Columns, ", ") + ")"
	}
	return line
}

// concludeVerification repairs the tables that differ if it is asked to, and returns the verdict.
func concludeVerification(ctx context.Context, client *remote.REST, source string, tables []verify.TableReport, repair bool) error {
	var different, incomplete int
	var failures []error
	for _, t := range tables {
		switch t.Result {
		case verify.Equal:
		case verify.Different:
			different++
			if repair {
				failures = append(failures, repairConnector(ctx, client, source, t))
			}
		default:
			incomplete++
		}
	}
	switch err := errors.Join(failures...); {
	case err != nil:
		return err
	case different > 0 && repair:
		return fmt.Errorf("rows differ in %s, and the source is sending them again; run verify again to check the result", prose.Count(different, "table"))
	case different > 0:
		return fmt.Errorf("rows differ in %s; --repair has the source send them again", prose.Count(different, "table"))
	case incomplete > 0:
		return fmt.Errorf("%s %w", prose.Count(incomplete, "table"), command.ErrIncomplete)
	}
	return nil
}

// repairConnector asks for a snapshot of the listed rows, and of the whole table if there are more. Only the
// former deletes extra rows.
func repairConnector(ctx context.Context, f *remote.REST, source string, t verify.TableReport) error {
	var requests []rest.SnapshotRequest
	for rows := range slices.Chunk(t.Rows, repairKeys) {
		request := rest.SnapshotRequest{Table: t.Table}
		for _, row := range rows {
			request.Keys = append(request.Keys, row.Key)
		}
		requests = append(requests, request)
	}
	if t.Unlisted {
		requests = append(requests, rest.SnapshotRequest{Table: t.Table})
	}
	for _, request := range requests {
		if err := callConnector(ctx, f, http.MethodPost, source, "/snapshots", request, nil); err != nil {
			return fmt.Errorf("cannot repair table %s: %w", t.Table, err)
		}
	}
	return nil
}
