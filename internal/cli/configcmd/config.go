package configcmd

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
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

const (
	resourceUsage = "{topic NAME | broker ID | cluster | group NAME | loggers ID}"
	resourceForms = "topic NAME, broker ID, cluster, group NAME or loggers ID"
)

// NewCommand returns the command moldau config.
func NewCommand(env *command.Env) *cobra.Command {
	return command.Group("config", "Read, change, explain and check configs",
		configGet(env), configSet(env), configUnset(env), configExplain(env))
}

// parseResource reads the resource that args begin with, and returns the other arguments.
func parseResource(args []string) (admin.Resource, []string, error) {
	r := admin.Resource{Kind: admin.ResourceKind(args[0])}
	switch r.Kind {
	case admin.ClusterResource:
		return r, args[1:], nil
	case admin.TopicResource, admin.BrokerResource, admin.GroupResource, admin.LoggersResource:
	default:
		return r, nil, command.Usagef("%s: the arguments must begin with %s", args[0], resourceForms)
	}
	if len(args) < 2 || args[1] == "" {
		return r, nil, command.Usagef("missing argument after %s; the forms are %s", r.Kind, resourceForms)
	}
	if r.Name = args[1]; r.OnBroker() {
		id, err := strconv.ParseUint(r.Name, 10, 31)
		if err != nil {
			return r, nil, command.Usagef("%s %s: give the node id of a broker; the resource for the defaults of all brokers is cluster", r.Kind, r.Name)
		}
		r.Name = strconv.FormatUint(id, 10)
	}
	return r, args[2:], nil
}

// completeConfigArgs completes a resource, then the names of its configs followed by suffix.
func completeConfigArgs(f *remote.Brokers, suffix string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		directive := cobra.ShellCompDirectiveNoFileComp
		if len(args) == 0 {
			return []string{"topic", "broker", "cluster", "group", "loggers"}, directive
		}
		live := map[string]cobra.CompletionFunc{"topic": f.CompleteTopics, "broker": f.CompleteBrokers, "loggers": f.CompleteBrokers, "group": f.CompleteGroups}
		if complete := live[args[0]]; complete != nil && len(args) == 1 {
			return complete(cmd, nil, typed)
		}
		if suffix != "" {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		var names []string
		for _, name := range config.Names() {
			if strings.HasPrefix(name, typed) && IsConfigOf(admin.ResourceKind(args[0]), name) {
				names = append(names, name+suffix)
			}
		}
		return names, directive
	}
}

// IsConfigOf reports whether this release knows a config of that name for a kind of resource.
func IsConfigOf(kind admin.ResourceKind, name string) bool {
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
	if IsConfigOf(r.Kind, name) {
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

// Listing is the -o json output of config get.
type Listing struct {
	admin.Resource
	Configs []admin.Config `json:"configs"`
}

func configGet(env *command.Env) *cobra.Command {
	client, output, all := remote.Brokers{Env: env}, command.OutputFlag{}, false
	cmd := &cobra.Command{
		Use:   "get " + resourceUsage + " [CONFIG...]",
		Short: "Show the configs of a topic, a broker, a group or the cluster",
		Long: `Show the named configs, or all that do not have their default value, and where each is set.
"cluster" stands for the dynamic defaults of all brokers.`,
		Example: "  moldau config get topic orders\n  moldau config get broker 1 log.retention.ms",
		Args:    command.Args(1, -1, resourceForms),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			r, wanted, err := parseResource(args)
			if err != nil {
				return err
			}
			return client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				configs, err := admin.DescribeConfigs(ctx, client, r)
				if err == nil {
					configs, err = chooseConfigs(r, configs, wanted, all)
				}
				if err != nil {
					return err
				}
				return Print(env, Listing{r, configs}, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = completeConfigArgs(&client, "")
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

// Print prints the configs of a resource.
func Print(env *command.Env, got Listing, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, got)
	}
	if len(got.Configs) == 0 {
		text := "All configs have their default values; -a shows them."
		if got.Kind == admin.ClusterResource {
			text = "No dynamic cluster default is set; moldau config get broker ID shows what a broker uses."
		}
		_, err := fmt.Fprintln(env.Stdout, text)
		return err
	}
	tab := display.NewTable(env.Stdout, "CONFIG", "VALUE", "SET BY")
	for _, c := range got.Configs {
		tab.Row(c.Name, valueText(c.Value, c.Sensitive), SourceText(c.Source))
	}
	return tab.Flush()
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
