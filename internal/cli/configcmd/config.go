package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
)

const (
	resourceUsage = "{topic NAME | broker ID | cluster | group NAME | loggers ID}"
	resourceForms = "topic NAME, broker ID, cluster, group NAME or loggers ID"
)

func (p *Program) config() *cobra.Command {
	return group("config", "Read, change, explain and check configs",
		p.configGet(), p.configSet(), p.configUnset(), p.configExplain(), p.configCheck())
}

// parseResource reads the resource that args begin with, and returns the other arguments.
func parseResource(args []string) (admin.Resource, []string, error) {
	r := admin.Resource{Kind: admin.ResourceKind(args[0])}
	switch r.Kind {
	case admin.ClusterResource:
		return r, args[1:], nil
	case admin.TopicResource, admin.BrokerResource, admin.GroupResource, admin.LoggersResource:
	default:
		return r, nil, usagef("%s: the arguments must begin with %s", args[0], resourceForms)
	}
	if len(args) < 2 || args[1] == "" {
		return r, nil, usagef("missing argument after %s; the forms are %s", r.Kind, resourceForms)
	}
	if r.Name = args[1]; r.OnBroker() {
		id, err := strconv.ParseUint(r.Name, 10, 31)
		if err != nil {
			return r, nil, usagef("%s %s: give the node id of a broker; the resource for the defaults of all brokers is cluster", r.Kind, r.Name)
		}
		r.Name = strconv.FormatUint(id, 10)
	}
	return r, args[2:], nil
}

// completeConfigArgs completes a resource, then the names of its configs followed by suffix.
func (f *clientFlags) completeConfigArgs(suffix string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		directive := cobra.ShellCompDirectiveNoFileComp
		if len(args) == 0 {
			return []string{"topic", "broker", "cluster", "group", "loggers"}, directive
		}
		live := map[string]cobra.CompletionFunc{"topic": f.completeTopics, "broker": f.completeBrokers, "loggers": f.completeBrokers, "group": f.completeGroups}
		if complete := live[args[0]]; complete != nil && len(args) == 1 {
			return complete(cmd, nil, typed)
		}
		if suffix != "" {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		var names []string
		for _, name := range config.Names() {
			if strings.HasPrefix(name, typed) && isConfigOf(admin.ResourceKind(args[0]), name) {
				names = append(names, name+suffix)
			}
		}
		return names, directive
	}
}

// isConfigOf reports whether this release knows a config of that name for a kind of resource.
func isConfigOf(kind admin.ResourceKind, name string) bool {
	if kind == admin.ClusterResource {
		kind = admin.BrokerResource
	}
	scopes, _ := config.Explain(name)
	return slices.ContainsFunc(scopes, func(e config.Explanation) bool { return e.Scope == string(kind) })
}

// findConfig returns a config of a resource. One that the broker does not list is returned without a
// value if the name is known, because brokers list some configs only while they are set.
func findConfig(r admin.Resource, configs []admin.Config, name string) (admin.Config, error) {
	if i := slices.IndexFunc(configs, func(c admin.Config) bool { return c.Name == name }); i >= 0 {
		return configs[i], nil
	}
	if isConfigOf(r.Kind, name) {
		return admin.Config{ConfigValue: admin.ConfigValue{Name: name, Source: kmsg.ConfigSourceUnknown.String()}, Synonyms: []admin.ConfigValue{}}, nil
	}
	if r.Kind == admin.LoggersResource {
		return admin.Config{}, fmt.Errorf("broker %s has no logger %s; list them with moldau config get loggers %[1]s", r.Name, name)
	}
	scopes, err := config.Explain(name)
	if err != nil {
		return admin.Config{}, fmt.Errorf("%s: %w", r, err)
	}
	return admin.Config{}, fmt.Errorf("%s has no config %s, which is a %s config; see moldau config explain %[2]s", r, name, scopes[0].Scope)
}

// gottenConfigs is config get -o json.
type gottenConfigs struct {
	admin.Resource
	Configs []admin.Config `json:"configs"`
}

func (p *Program) configGet() *cobra.Command {
	client, output, all := clientFlags{p: p}, outputFlag{}, false
	cmd := &cobra.Command{
		Use:   "get " + resourceUsage + " [CONFIG...]",
		Short: "Show the configs of a topic, a broker, a group or the cluster",
		Long: `Show the named configs, or all that do not have their default value, and where each is set.
"cluster" stands for the dynamic defaults of all brokers.`,
		Example: "  moldau config get topic orders\n  moldau config get broker 1 log.retention.ms",
		Args:    names(1, -1, resourceForms),
		RunE: run(func(cmd *cobra.Command, args []string) error {
			r, wanted, err := parseResource(args)
			if err != nil {
				return err
			}
			return client.withClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				configs, err := admin.DescribeConfigs(ctx, client, r)
				if err == nil {
					configs, err = chooseConfigs(r, configs, wanted, all)
				}
				if err != nil {
					return err
				}
				return p.printConfigs(gottenConfigs{r, configs}, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeConfigArgs("")
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include configs that have their default value")
	return cmd
}

func chooseConfigs(r admin.Resource, configs []admin.Config, wanted []string, all bool) (chosen []admin.Config, err error) {
	if len(wanted) == 0 {
		return slices.DeleteFunc(configs, func(c admin.Config) bool { return !all && c.Source == kmsg.ConfigSourceDefaultConfig.String() }), nil
	}
	chosen = make([]admin.Config, len(wanted))
	for i, name := range wanted {
		if chosen[i], err = findConfig(r, configs, name); err != nil {
			return nil, err
		}
	}
	return chosen, nil
}

func (p *Program) printConfigs(got gottenConfigs, output *outputFlag) error {
	if output.json() {
		return printJSON(p.Stdout, got)
	}
	if len(got.Configs) == 0 {
		text := "All configs have their default values; -a shows them."
		if got.Kind == admin.ClusterResource {
			text = "No dynamic cluster default is set; moldau config get broker ID shows what a broker uses."
		}
		_, err := fmt.Fprintln(p.Stdout, text)
		return err
	}
	tab := newTable(p.Stdout, "CONFIG", "VALUE", "SET BY")
	for _, c := range got.Configs {
		tab.row(c.Name, valueText(c.Value, c.Sensitive), sourceText(c.Source))
	}
	return tab.flush()
}

func valueText(value *string, sensitive bool) string {
	switch {
	case sensitive:
		return "(hidden)"
	case value == nil:
		return "(not set)"
	case *value == "":
		return "(empty)"
	}
	return *value
}
