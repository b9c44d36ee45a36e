package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/broker/config"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
)

// configChange is a config before and after a command.
type configChange struct {
	Name      string  `json:"name"`
	From      *string `json:"from"` // the value that was set on the resource itself; nil for none
	To        *string `json:"to"`   // nil if it is unset; both are nil if it is sensitive
	Sensitive bool    `json:"sensitive"`

	fromText, toText string
}

// alteredConfigs is config set and config unset -o json.
type alteredConfigs struct {
	admin.Resource
	DryRun  bool           `json:"dry_run"`
	Changes []configChange `json:"changes"`
}

func (p *Program) configSet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set " + resourceUsage + " CONFIG=VALUE...",
		Short: "Change configs of a topic, a broker, a group or the cluster",
		Long: `Change configs while the cluster runs: all that are named, or none if one is invalid. "cluster" stands for the
dynamic defaults of all brokers. A group can be given configs before it exists. Durations and sizes take units.`,
		Example: "  moldau config set topic orders retention.ms=7d retention.bytes=10GB\n  moldau config set cluster log.retention.ms=3d\n  moldau config set loggers 1 root=DEBUG",
	}
	return p.configAlter(cmd, "=", func(args []string) (map[string]*string, error) { return keyValues("config", args) })
}

func (p *Program) configUnset() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "unset " + resourceUsage + " CONFIG...",
		Short:   "Remove configs from a topic, a broker, a group or the cluster, so that the defaults apply",
		Example: "  moldau config unset topic orders retention.ms",
	}
	return p.configAlter(cmd, "", func(args []string) (map[string]*string, error) {
		values := make(map[string]*string)
		for _, name := range args {
			values[name] = nil
		}
		return values, nil
	})
}

// configAlter completes cmd. parse reads the arguments after the resource, and suffix follows a
// config's name in them.
func (p *Program) configAlter(cmd *cobra.Command, suffix string, parse func([]string) (map[string]*string, error)) *cobra.Command {
	client, output, dryRun := clientFlags{p: p}, outputFlag{}, false
	cmd.Args = names(1, -1, resourceForms+", then configs")
	cmd.RunE = run(func(cmd *cobra.Command, args []string) error {
		r, rest, err := parseResource(args)
		if err != nil {
			return err
		}
		if len(rest) == 0 {
			return usagef("missing argument; name at least one config after %s", r)
		}
		values, err := parse(rest)
		if err != nil {
			return err
		}
		return client.withClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
			changes, err := alterConfigs(ctx, client, r, values, dryRun)
			if err != nil {
				return err
			}
			return p.printAlteredConfigs(alteredConfigs{r, dryRun, changes}, &output)
		})
	})
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeConfigArgs(suffix)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the change without making it")
	return cmd
}

// alterConfigs sets values, unsets those that are nil, and returns what that replaces.
func alterConfigs(ctx context.Context, client *kgo.Client, r admin.Resource, values map[string]*string, dryRun bool) ([]configChange, error) {
	before, err := admin.DescribeConfigs(ctx, client, r)
	if err != nil {
		return nil, err
	}
	var changes []configChange
	for _, name := range slices.Sorted(maps.Keys(values)) {
		// A broker judges the names that are set, but ignores a misspelled one that is unset.
		old, err := findConfig(r, before, name)
		if err != nil && values[name] == nil {
			return nil, err
		}
		changes = append(changes, newConfigChange(name, old, values[name]))
	}
	return changes, admin.AlterConfigs(ctx, client, r, values, dryRun)
}

func newConfigChange(name string, old admin.Config, value *string) configChange {
	c := configChange{Name: name, Sensitive: old.Sensitive || old.Value == nil && isSecret(name), fromText: "(not set)"}
	switch {
	case old.Own:
		c.From, c.fromText = old.Value, valueText(old.Value, c.Sensitive)
	case old.Value != nil:
		c.fromText = fmt.Sprintf("%s (%s)", valueText(old.Value, false), sourceText(old.Source))
	}
	if c.toText = valueText(value, c.Sensitive && value != nil); !c.Sensitive {
		c.To = value
	}
	return c
}

// isSecret judges a config that the broker does not list yet. As in Kafka, an unknown one may be secret.
func isSecret(name string) bool {
	scopes, err := config.Explain(name)
	return err != nil || scopes[0].Type == config.Password.String()
}

func (p *Program) printAlteredConfigs(a alteredConfigs, output *outputFlag) error {
	if output.json() {
		return printJSON(p.Stdout, a)
	}
	tab := newTable(p.Stdout, "CONFIG", "FROM", "TO")
	for _, c := range a.Changes {
		tab.row(c.Name, c.fromText, c.toText)
	}
	if err := tab.flush(); err != nil {
		return err
	}
	return p.noteDryRun(a.DryRun)
}

func (p *Program) noteDryRun(dryRun bool) (err error) {
	if dryRun {
		_, err = fmt.Fprintln(p.Stdout, "\nDry run: the change is valid, and nothing was changed.")
	}
	return err
}
