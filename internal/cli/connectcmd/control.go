package connectcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
)

// connectorResult is one element of the JSON of the commands that change connectors.
type connectorResult struct {
	Name   string `json:"name"`
	Result string `json:"result"`
}

func printConnectorResults(env *command.Env, output *command.OutputFlag, results ...connectorResult) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, results)
	}
	tab := display.NewTable(env.Stdout, "CONNECTOR", "RESULT")
	for _, r := range results {
		tab.Row(r.Name, r.Result)
	}
	return tab.Flush()
}

// A connectorAction does something to one connector, and returns a word for what it did.
type connectorAction func(ctx context.Context, client *remote.REST, name string) (result string, err error)

// connectorCommand makes a command that applies an action to each connector that it is given.
func connectorCommand(env *command.Env, verb, short string, act connectorAction) *cobra.Command {
	client, output := remote.REST{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   verb + " CONNECTOR...",
		Short: short,
		Args:  command.Args(1, -1, "at least one connector"),
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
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
			return errors.Join(err, printConnectorResults(env, &output, results...))
		}),
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = completeConnectors(&client)
	return cmd
}

// targetCommand makes a command that sets the state which the workers then bring a connector to.
func targetCommand(env *command.Env, verb, result, short string) *cobra.Command {
	return connectorCommand(env, verb, short, func(ctx context.Context, client *remote.REST, name string) (string, error) {
		return result, callConnector(ctx, client, http.MethodPut, name, "/"+verb, nil, nil)
	})
}

func connectPause(env *command.Env) *cobra.Command {
	return targetCommand(env, "pause", "pausing", "Pause connectors; their tasks stay assigned")
}

func connectResume(env *command.Env) *cobra.Command {
	return targetCommand(env, "resume", "resuming", "Resume paused or stopped connectors")
}

func connectStop(env *command.Env) *cobra.Command {
	return targetCommand(env, "stop", "stopping", "Stop the tasks of connectors, so that their offsets can be changed")
}

func connectRestart(env *command.Env) *cobra.Command {
	var onlyFailed bool
	var task uint
	var cmd *cobra.Command
	cmd = connectorCommand(env, "restart", "Restart connectors with their tasks", func(ctx context.Context, client *remote.REST, name string) (string, error) {
		if !cmd.Flags().Changed("task") {
			return "restarting", callConnector(ctx, client, http.MethodPost, name, fmt.Sprintf("/restart?includeTasks=true&onlyFailed=%t", onlyFailed), nil, nil)
		}
		err := callConnector(ctx, client, http.MethodPost, name, fmt.Sprintf("/tasks/%d/restart", task), nil, nil)
		if remote.HasStatus(err, http.StatusNotFound) {
			err = &remote.ResponseError{Code: http.StatusNotFound, Message: fmt.Sprintf("there is no task %d of connector %q; moldau connect status lists the tasks", task, name)}
		}
		return "restarting", err
	})
	cmd.Flags().BoolVar(&onlyFailed, "failed", false, "restart only what has failed")
	cmd.Flags().UintVar(&task, "task", 0, "restart only the task with this number")
	cmd.MarkFlagsMutuallyExclusive("failed", "task")
	return cmd
}

func connectRemove(env *command.Env) *cobra.Command {
	var ifExists bool
	cmd := connectorCommand(env, "rm", "Delete connectors; their offsets stay for a later connector of the same name", func(ctx context.Context, client *remote.REST, name string) (string, error) {
		err := callConnector(ctx, client, http.MethodDelete, name, "", nil, nil)
		if ifExists && remote.HasStatus(err, http.StatusNotFound) {
			return "does not exist", nil
		}
		return "deleted", err
	})
	cmd.Aliases = []string{"delete"}
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do not fail if a connector does not exist")
	return env.AskToDelete(cmd, "connector", "")
}
