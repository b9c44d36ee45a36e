package connectcmd

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/connect/rest"
)

func connectConfig(env *command.Env) *cobra.Command {
	client, output := remote.REST{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:     "config CONNECTOR",
		Aliases: []string{"get", "describe", "show"},
		Short:   "Print a connector's config, in a form that create --replace reads",
		Long: `Print a connector's config as JSON, which moldau connect create --replace reads.

A Moldau worker masks secrets, and keeps each secret whose mask comes back unchanged. If the connector's class, an
address or a security setting changes too, it asks for the secrets again.`,
		Example: `  moldau connect config orders > orders.json
  moldau connect config orders | moldau connect create - tasks.max=4 --replace`,
		Args: command.Args(1, 1, "one connector"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			var info rest.ConnectorInfo
			if err := callConnector(cmd.Context(), &client, http.MethodGet, args[0], "", nil, &info); err != nil {
				return err
			}
			return display.PrintJSON(env.Stdout, connectorSpec{Name: info.Name, Config: info.Config})
		}),
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "json")
	cmd.ValidArgsFunction = command.FirstArgument(completeConnectors(&client))
	return cmd
}
