package connectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
)

// connectorStatus is rest.ConnectorStatus with what Kafka's worker does not report made optional.
type connectorStatus struct {
	rest.ConnectorStatus
	Tasks []taskStatus `json:"tasks"`
}

type taskStatus struct {
	rest.TaskStatus
	Progress *store.Progress `json:"progress,omitempty"`
}

// listedConnector is one element of connect ls -o json.
type listedConnector struct {
	Name    string      `json:"name"`
	Type    string      `json:"type"`
	Class   string      `json:"class"`
	State   store.State `json:"state"`
	Tasks   int         `json:"tasks"`
	Running int         `json:"running"`
	Failed  int         `json:"failed"`
	Stalled int         `json:"stalled"`
	Records *int64      `json:"records"` // nil if no task reports it
}

func connectList(env *command.Env) *cobra.Command {
	client, output := remote.REST{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List connectors with the state of their tasks",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			list, err := listConnectors(cmd.Context(), &client)
			if err != nil {
				return err
			}
			if output.JSON() {
				return display.PrintJSON(env.Stdout, list)
			}
			tab := display.NewTable(env.Stdout, "CONNECTOR", "TYPE", "CLASS", "STATE", "TASKS", "RECORDS")
			for _, c := range list {
				tab.Row(c.Name, c.Type, shortClass(c.Class), c.State, c.tasksText(), display.NumberText(c.Records))
			}
			return tab.Flush()
		}),
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

func listConnectors(ctx context.Context, f *remote.REST) ([]listedConnector, error) {
	var all map[string]struct {
		Info   rest.ConnectorInfo
		Status connectorStatus
	}
	err := f.Call(ctx, http.MethodGet, "/connectors?expand=info&expand=status", nil, &all)
	list := []listedConnector{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		info, status := all[name].Info, all[name].Status
		c := listedConnector{Name: name, Type: info.Type, Class: info.Config["connector.class"], State: cmp.Or(status.Connector.State, store.StateUnassigned)}
		for _, task := range status.Tasks {
			c.count(task)
		}
		list = append(list, c)
	}
	return list, err
}

func (c *listedConnector) count(task taskStatus) {
	c.Tasks++
	switch task.State.State {
	case store.StateRunning:
		c.Running++
	case store.StateFailed:
		c.Failed++
	}
	if task.Progress == nil {
		return
	}
	if task.Progress.Stalled {
		c.Stalled++
	}
	c.Records = cmp.Or(c.Records, new(int64))
	*c.Records += task.Progress.Records
}

func (c *listedConnector) tasksText() string {
	text := fmt.Sprintf("%d/%d running", c.Running, c.Tasks)
	if c.Failed > 0 {
		text += fmt.Sprintf(", %d failed", c.Failed)
	}
	if c.Stalled > 0 {
		text += fmt.Sprintf(", %d stalled", c.Stalled)
	}
	return text
}

// shortClass returns a class without its package, which names a plugin too.
func shortClass(class string) string { return class[strings.LastIndex(class, ".")+1:] }

func connectStatus(env *command.Env) *cobra.Command {
	client, output := remote.REST{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "status [CONNECTOR...]",
		Short: "Show the tasks of connectors, with their progress, stalls and failures",
		Long: `Show the tasks of the named connectors, or of all: their state, their worker, and why they have failed.
A Moldau worker also reports progress, stalls, and the last failure of a task that runs again. Its
counts begin when a task comes to a worker or gets a new config.`,
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			list, err := connectorStatuses(cmd.Context(), &client, names)
			switch {
			case len(list) == 0 && err != nil:
				return err
			case output.JSON():
				return errors.Join(err, display.PrintJSON(env.Stdout, list))
			}
			return errors.Join(err, printStatuses(env.Stdout, list, time.Now()))
		}),
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = completeConnectors(&client)
	return cmd
}

// connectorStatuses returns the statuses that can be read, and the errors of the others.
func connectorStatuses(ctx context.Context, f *remote.REST, names []string) ([]connectorStatus, error) {
	list := []connectorStatus{}
	if len(names) == 0 {
		var all map[string]struct{ Status connectorStatus }
		err := f.Call(ctx, http.MethodGet, "/connectors?expand=status", nil, &all)
		for _, name := range slices.Sorted(maps.Keys(all)) {
			list = append(list, all[name].Status)
		}
		return list, err
	}
	err := eachConnector(names, func(name string) error {
		var status connectorStatus
		err := callConnector(ctx, f, http.MethodGet, name, "/status", nil, &status)
		if remote.HasStatus(err, http.StatusNotFound) { // Kafka's worker has no status for a connector that it has not started yet
			status = connectorStatus{rest.ConnectorStatus{Connector: rest.State{State: store.StateUnassigned}}, []taskStatus{}}
			var info rest.ConnectorInfo
			err = callConnector(ctx, f, http.MethodGet, name, "", nil, &info)
			status.Name, status.Type = info.Name, info.Type
		}
		if err == nil {
			list = append(list, status)
		}
		return err
	})
	return list, err
}

// eachConnector goes on after an error response, but not if the worker cannot be reached.
func eachConnector(names []string, do func(name string) error) error {
	var errs []error
	for _, name := range names {
		err := do(name)
		errs = append(errs, err)
		if _, responded := errors.AsType[*remote.ResponseError](err); err != nil && !responded {
			break
		}
	}
	return errors.Join(errs...)
}

func printStatuses(w io.Writer, list []connectorStatus, now time.Time) error {
	tab := display.NewTable(w, "CONNECTOR", "TASK", "STATE", "WORKER", "RECORDS", "SKIPPED", "LAST PROGRESS", "FAILURES")
	var notes []string
	for _, c := range list {
		tab.Row(c.Name, "-", c.Connector.State, cmp.Or(c.Connector.WorkerID, "-"), "-", "-", "-", "-")
		if c.Connector.Trace != "" {
			notes = append(notes, fmt.Sprintf("%s has failed: %s", c.Name, withoutFrames(c.Connector.Trace)))
		}
		for _, warning := range c.Warnings {
			notes = append(notes, fmt.Sprintf("%s: warning: %s", c.Name, warning))
		}
		for _, t := range c.Tasks {
			tab.Row(append([]any{c.Name, t.ID, t.stateText(), cmp.Or(t.WorkerID, "-")}, t.progressCells(now)...)...)
			for _, note := range t.notes(now) {
				notes = append(notes, fmt.Sprintf("%s task %d %s", c.Name, t.ID, note))
			}
		}
	}
	err := tab.Flush()
	if err == nil && len(notes) > 0 {
		_, err = fmt.Fprintf(w, "\n%s\n", display.SafeLines(strings.Join(notes, "\n")))
	}
	return err
}

func (t *taskStatus) stateText() string {
	if t.Progress != nil && t.Progress.Stalled {
		return string(t.State.State) + " (stalled)"
	}
	if t.Progress != nil && len(t.Progress.MissingTopics) > 0 {
		return string(t.State.State) + " (waiting)"
	}
	return string(t.State.State)
}

func (t *taskStatus) progressCells(now time.Time) []any {
	if t.Progress == nil {
		return []any{"-", "-", "-", "-"}
	}
	return []any{t.Progress.Records, t.Progress.FailedRecords, agoText(t.Progress.LastProgress, now), t.Progress.Failures}
}

// notes returns what is wrong with a task, or was, as the ends of sentences.
func (t *taskStatus) notes(now time.Time) (notes []string) {
	progress := cmp.Or(t.Progress, new(store.Progress))
	switch {
	case t.Trace != "":
		notes = append(notes, "has failed: "+withoutFrames(t.Trace))
	case progress.LastFailure != "":
		notes = append(notes, fmt.Sprintf("last failed %s: %s", agoText(progress.LastFailureAt, now), withoutFrames(progress.LastFailure)))
	}
	if progress.RestartAt != 0 {
		notes = append(notes, "restarts in "+prose.Duration(max(0, time.UnixMilli(progress.RestartAt).Sub(now))))
	}
	if progress.Waiting != "" {
		notes = append(notes, "is waiting: "+progress.Waiting)
	}
	for _, n := range progress.Notices() {
		notes = append(notes, fmt.Sprintf("went on %s after this: %s", agoText(n.At, now), n.Text))
	}
	if progress.MissedRecords > 0 {
		notes = append(notes, "has missed "+prose.Count(int(progress.MissedRecords), "offset"))
	}
	return append(notes, snapshotNotes(progress.Snapshots)...)
}

// agoText describes a time in milliseconds since 1970, or 0 for none, by another machine's clock.
func agoText(millis int64, now time.Time) string {
	if millis == 0 {
		return "never"
	}
	return prose.Duration(max(0, now.Sub(time.UnixMilli(millis)))) + " ago"
}

// withoutFrames leaves the messages of a Java stack trace, and indents all lines but the first.
func withoutFrames(trace string) string {
	var kept []string
	for line := range strings.Lines(trace) {
		if text := strings.TrimSpace(line); text != "" && !strings.HasPrefix(line, "\tat ") && !strings.HasPrefix(line, "\t... ") {
			kept = append(kept, text)
		}
	}
	return strings.Join(kept, "\n  ")
}
