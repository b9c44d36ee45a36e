package cli

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/connect/rest"
)

func (p *Program) connectPlugins() *cobra.Command {
	client, output, all := restFlags{p: p}, outputFlag{}, false
	cmd := &cobra.Command{
		Use:     "plugins [PLUGIN]",
		Short:   "List a worker's plugins, or the settings of one",
		Example: "  moldau connect plugins --all\n  moldau connect plugins FileStreamSource",
		Args:    names(0, 1, "at most one plugin"),
		RunE: run(func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return p.showPluginSettings(cmd.Context(), &client, args[0], &output)
			}
			return p.showPlugins(cmd.Context(), &client, all, &output)
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.Flags().BoolVarP(&all, "all", "a", false, "list converters, transforms and predicates too")
	cmd.ValidArgsFunction = firstArgument(client.complete(func(ctx context.Context) (names []string, err error) {
		list, err := client.plugins(ctx, true)
		for _, plugin := range list {
			names = append(names, shortClass(plugin.Class))
		}
		return slices.Compact(slices.Sorted(slices.Values(names))), err
	}))
	return cmd
}

func (f *restFlags) plugins(ctx context.Context, all bool) (list []rest.PluginInfo, err error) {
	path := "/connector-plugins"
	if all {
		path += "?connectorsOnly=false"
	}
	err = f.call(ctx, http.MethodGet, path, nil, &list)
	slices.SortFunc(list, func(a, b rest.PluginInfo) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Class, b.Class))
	})
	return list, err
}

func (p *Program) showPlugins(ctx context.Context, client *restFlags, all bool, output *outputFlag) error {
	list, err := client.plugins(ctx, all)
	if err != nil {
		return err
	}
	if output.json() {
		return printJSON(p.Stdout, list)
	}
	tab := newTable(p.Stdout, "TYPE", "CLASS", "VERSION")
	for _, plugin := range list {
		tab.row(plugin.Type, plugin.Class, cmp.Or(plugin.Version, "-"))
	}
	return tab.flush()
}

func (p *Program) showPluginSettings(ctx context.Context, client *restFlags, plugin string, output *outputFlag) error {
	var settings []rest.SettingInfo
	if err := client.call(ctx, http.MethodGet, "/connector-plugins/"+url.PathEscape(plugin)+"/config", nil, &settings); err != nil {
		return err
	}
	if output.json() {
		return printJSON(p.Stdout, settings)
	}
	tab := newTable(p.Stdout, "SETTING", "TYPE", "DEFAULT", "MEANING")
	tab.wrapInPipes()
	for _, s := range settings {
		fallback := cmp.Or(*cmp.Or(s.DefaultValue, new(string)), "-")
		if s.Required {
			fallback = "(required)"
		}
		tab.row(s.Name, strings.ToLower(s.Type), fallback, strings.Join(strings.Fields(s.Documentation), " "))
	}
	return tab.flush()
}
