package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"
)

// connectorResult is one element of the JSON of the commands that change connectors.
type connectorResult struct {
	Name   string `json:"name"`
	Result string `json:"result"`
}

func (p *Program) printConnectorResults(output *outputFlag, results ...connectorResult) error {
	if output.json() {
		return printJSON(p.Stdout, results)
	}
	tab := newTable(p.Stdout, "CONNECTOR", "RESULT")
	for _, r := range results {
		tab.row(r.Name, r.Result)
	}
	return tab.flush()
}

// A connectorAction does something to one connector, and returns a word for what it did.
type connectorAction func(ctx context.Context, client *restFlags, name string) (result string, err error)

// connectorCommand makes a command that applies an action to each connector that it is given.
func (p *Program) connectorCommand(verb, short string, act connectorAction) *cobra.Command {
	client, output := restFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   verb + " CONNECTOR...",
		Short: short,
		Args:  names(1, -1, "at least one connector"),
		RunE: run(func(cmd *cobra.Command, names []string) error {
			var results []connectorResult
			err := eachConnector(names, func(name string) error {
				result, err := act(cmd.Context(), &client, name)
				if err == nil {
					results = append(results, connectorResult{name, result})
				}
				return err
			})
			if len(results) == 0 {
				return err
			}
			return errors.Join(err, p.printConnectorResults(&output, results...))
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.complete(client.connectorNames)
	return cmd
}

// targetCommand makes a command that sets the state which the workers then bring a connector to.
func (p *Program) targetCommand(verb, result, short string) *cobra.Command {
	return p.connectorCommand(verb, short, func(ctx context.Context, client *restFlags, name string) (string, error) {
		return result, client.callConnector(ctx, http.MethodPut, name, "/"+verb, nil, nil)
	})
}

func (p *Program) connectPause() *cobra.Command {
	return p.targetCommand("pause", "pausing", "Pause connectors; their tasks stay assigned")
}

func (p *Program) connectResume() *cobra.Command {
	return p.targetCommand("resume", "resuming", "Resume paused or stopped connectors")
}

func (p *Program) connectStop() *cobra.Command {
	return p.targetCommand("stop", "stopping", "Stop the tasks of connectors, so that their offsets can be changed")
}

func (p *Program) connectRestart() *cobra.Command {
	var onlyFailed bool
	var task uint
	var cmd *cobra.Command
	cmd = p.connectorCommand("restart", "Restart connectors with their tasks", func(ctx context.Context, client *restFlags, name string) (string, error) {
		if !cmd.Flags().Changed("task") {
			return "restarting", client.callConnector(ctx, http.MethodPost, name, fmt.Sprintf("/restart?includeTasks=true&onlyFailed=%t", onlyFailed), nil, nil)
		}
		err := client.callConnector(ctx, http.MethodPost, name, fmt.Sprintf("/tasks/%d/restart", task), nil, nil)
		if hasStatus(err, http.StatusNotFound) {
			err = &restError{http.StatusNotFound, fmt.Sprintf("there is no task %d of connector %q; moldau connect status lists the tasks", task, name)}
		}
		return "restarting", err
	})
	cmd.Flags().BoolVar(&onlyFailed, "failed", false, "restart only what has failed")
	cmd.Flags().UintVar(&task, "task", 0, "restart only the task with this number")
	cmd.MarkFlagsMutuallyExclusive("failed", "task")
	return cmd
}

func (p *Program) connectRemove() *cobra.Command {
	var ifExists bool
	cmd := p.connectorCommand("rm", "Delete connectors; their offsets stay for a later connector of the same name", func(ctx context.Context, client *restFlags, name string) (string, error) {
		err := client.callConnector(ctx, http.MethodDelete, name, "", nil, nil)
		if ifExists && hasStatus(err, http.StatusNotFound) {
			return "does not exist", nil
		}
		return "deleted", err
	})
	cmd.Aliases = []string{"delete"}
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do not fail if a connector does not exist")
	return p.askToDelete(cmd, "connector", "")
}
