package connectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

const connectorFileHelp = `FILE, or - for standard input, is a connector's config in one of these forms:

  {"name": "lines", "config": {"connector.class": "FileStreamSource", "file": "/tmp/in", "topic": "t"}}
  {"name": "lines", "connector.class": "FileStreamSource", "file": "/tmp/in", "topic": "t"}
  a .properties file with those settings, or either of the first two as YAML (.yaml, .yml)

Each NAME=VALUE takes precedence over the file, and they can stand in for it.`

var initialStates = []string{"running", "paused", "stopped"}

func connectCreate(env *command.Env) *cobra.Command {
	client, output := remote.REST{Env: env}, command.OutputFlag{}
	var replace bool
	var state string
	cmd := &cobra.Command{
		Use:   "create [FILE] [NAME=VALUE...]",
		Short: "Create a connector, or replace its config",
		Long:  "Create a connector. The worker checks its config, and stores nothing if it is invalid.\n" + connectorFileHelp,
		Example: `  moldau connect create name=orders connector.class=DatagenSource topic=orders
  moldau connect create orders.json tasks.max=4 --replace`,
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if state != "" && !slices.Contains(initialStates, strings.ToLower(state)) {
				return command.Usagef("--state %s: it must be running, paused or stopped", state)
			}
			spec, err := readConnector(cmd.Context(), env, args)
			if err != nil {
				return err
			}
			if spec.Name == "" {
				return errors.New("the connector has no name; add name=NAME")
			}
			spec.InitialState = strings.ToUpper(cmp.Or(state, spec.InitialState))
			result, warnings, err := storeConnector(cmd.Context(), &client, spec, replace)
			if err != nil {
				return err
			}
			if len(warnings) == 0 {
				warnings = statusWarnings(cmd.Context(), &client, spec.Name)
			}
			for _, warning := range warnings {
				env.Warn(warning)
			}
			return printConnectorResults(env, &output, connectorResult{spec.Name, result})
		}),
		ValidArgsFunction: completeConnectorFile,
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().BoolVar(&replace, "replace", false, "if the connector exists, replace its whole config; its state and offsets stay")
	cmd.Flags().StringVar(&state, "state", "", "the state of a new connector: running (default), paused or stopped")
	command.CompleteChoices(cmd, "state", initialStates...)
	return cmd
}

// statusWarnings returns the warnings in a connector's status, the only place where 0.2.0 has them.
func statusWarnings(ctx context.Context, f *remote.REST, name string) []string {
	var status connectorStatus
	// The config is stored either way, and Apache Kafka's worker has no status until it starts the connector.
	_ = callConnector(ctx, f, http.MethodGet, name, "/status", nil, &status)
	return status.Warnings
}

var completeConnectorFile = command.FirstArgument(cobra.FixedCompletions([]string{"json", "properties", "yaml", "yml"}, cobra.ShellCompDirectiveFilterFileExt))

// storeConnector creates a connector or, if that is allowed, replaces its config, and says which.
func storeConnector(ctx context.Context, f *remote.REST, spec connectorSpec, replace bool) (result string, warnings []string, err error) {
	var stored struct{ Warnings []string }
	if replace {
		// PUT would create it too, but cannot give it an initial state.
		if err := callConnector(ctx, f, http.MethodGet, spec.Name, "", nil, nil); err == nil {
			err = callConnector(ctx, f, http.MethodPut, spec.Name, "/config", spec.Config, &stored)
			return "replaced", stored.Warnings, err
		} else if !remote.HasStatus(err, http.StatusNotFound) {
			return "", nil, err
		}
	}
	err = f.Call(ctx, http.MethodPost, "/connectors", spec, &stored)
	if remote.HasStatus(err, http.StatusConflict) && !remote.IsWorkerRebalancing(err) {
		err = fmt.Errorf("connector %q already exists; give --replace to replace its config, or choose another name with name=NAME", spec.Name)
	}
	return "created", stored.Warnings, err
}
