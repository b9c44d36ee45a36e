package cli

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/connect/rest"
)

func (p *Program) connectConfig() *cobra.Command {
	client, output := restFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:     "config CONNECTOR",
		Aliases: []string{"get", "describe", "show"},
		Short:   "Print a connector's config, in a form that create --replace reads",
		Long: `Print a connector's config as JSON, which moldau connect create --replace reads.

A Moldau worker masks secrets, and keeps each secret whose mask comes back unchanged. If the connector's class, an
address or a security setting changes too, it asks for the secrets again.`,
		Example: `  moldau connect config orders > orders.json
  moldau connect config orders | moldau connect create - tasks.max=4 --replace`,
		Args: names(1, 1, "one connector"),
		RunE: run(func(cmd *cobra.Command, args []string) error {
			var info rest.ConnectorInfo
			if err := client.callConnector(cmd.Context(), http.MethodGet, args[0], "", nil, &info); err != nil {
				return err
			}
			return printJSON(p.Stdout, connectorSpec{Name: info.Name, Config: info.Config})
		}),
	}
	client.add(cmd)
	output.add(cmd, "json")
	cmd.ValidArgsFunction = firstArgument(client.complete(client.connectorNames))
	return cmd
}
