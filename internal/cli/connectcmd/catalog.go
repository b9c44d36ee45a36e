package connectcmd

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/connect/rest"
)

func connectPlugins(env *command.Env) *cobra.Command {
	client, output, all := remote.REST{Env: env}, command.OutputFlag{}, false
	cmd := &cobra.Command{
		Use:     "plugins [PLUGIN]",
		Short:   "List a worker's plugins, or the settings of one",
		Example: "  moldau connect plugins --all\n  moldau connect plugins FileStreamSource",
		Args:    command.Args(0, 1, "at most one plugin"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return showPluginSettings(cmd.Context(), env, &client, args[0], &output)
			}
			return showPlugins(cmd.Context(), env, &client, all, &output)
		}),
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().BoolVarP(&all, "all", "a", false, "list converters, transforms and predicates too")
	cmd.ValidArgsFunction = command.FirstArgument(client.Complete(func(ctx context.Context) (names []string, err error) {
		list, err := listPlugins(ctx, &client, true)
		for _, plugin := range list {
			names = append(names, shortClass(plugin.Class))
		}
		return slices.Compact(slices.Sorted(slices.Values(names))), err
	}))
	return cmd
}

func listPlugins(ctx context.Context, f *remote.REST, all bool) (list []rest.PluginInfo, err error) {
	path := "/connector-plugins"
	if all {
		path += "?connectorsOnly=false"
	}
	err = f.Call(ctx, http.MethodGet, path, nil, &list)
	slices.SortFunc(list, func(a, b rest.PluginInfo) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Class, b.Class))
	})
	return list, err
}

func showPlugins(ctx context.Context, env *command.Env, client *remote.REST, all bool, output *command.OutputFlag) error {
	list, err := listPlugins(ctx, client, all)
	if err != nil {
		return err
	}
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "TYPE", "CLASS", "VERSION")
	for _, plugin := range list {
		tab.Row(plugin.Type, plugin.Class, cmp.Or(plugin.Version, "-"))
	}
	return tab.Flush()
}

func showPluginSettings(ctx context.Context, env *command.Env, client *remote.REST, plugin string, output *command.OutputFlag) error {
	var settings []rest.SettingInfo
	if err := client.Call(ctx, http.MethodGet, "/connector-plugins/"+url.PathEscape(plugin)+"/config", nil, &settings); err != nil {
		return err
	}
	if output.JSON() {
		return display.PrintJSON(env.Stdout, settings)
	}
	tab := display.NewTable(env.Stdout, "SETTING", "TYPE", "DEFAULT", "MEANING")
	tab.WrapInPipes()
	for _, s := range settings {
		fallback := cmp.Or(*cmp.Or(s.DefaultValue, new(string)), "-")
		if s.Required {
			fallback = "(required)"
		}
		tab.Row(s.Name, strings.ToLower(s.Type), fallback, strings.Join(strings.Fields(s.Documentation), " "))
	}
	return tab.Flush()
}
