package configcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
)

func configExplain(env *command.Env) *cobra.Command {
	output := command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "explain CONFIG...",
		Short: "Say what configs do, and show their defaults and valid values",
		Long: `Say what configs do in this release of Moldau, and show their defaults and valid values. No broker is needed.
moldau config get shows the values that a cluster uses.`,
		Example:           "  moldau config explain retention.ms",
		Args:              command.Args(1, -1, "at least one config"),
		ValidArgsFunction: cobra.FixedCompletions(config.Names(), cobra.ShellCompDirectiveNoFileComp),
		RunE: command.Run(func(_ *cobra.Command, names []string) error {
			var all []config.Explanation
			for _, name := range names {
				scopes, err := config.Explain(name)
				if err != nil {
					return err
				}
				all = append(all, scopes...)
			}
			if output.JSON() {
				return display.PrintJSON(env.Stdout, all)
			}
			var texts []string
			for _, e := range all {
				texts = append(texts, explanationText(env, e))
			}
			_, err := fmt.Fprint(env.Stdout, strings.Join(texts, "\n"))
			return err
		}),
	}
	output.Add(cmd, "text", "json")
	return cmd
}

// updateModes says how to change a broker setting, by config.Mode.
var updateModes = map[string]string{
	config.ReadOnly.String():    "in the configuration file, with a restart",
	config.PerBroker.String():   "moldau config set broker ID %s=VALUE",
	config.ClusterWide.String(): "moldau config set cluster %s=VALUE, or for one broker",
}

func explanationText(env *command.Env, e config.Explanation) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s (%s config)\n", e.Name, e.Scope)
	b.WriteString(env.WrapText("  ", "  ", e.Description) + "\n")
	field := func(label, text string) {
		if text != "" {
			b.WriteString(env.WrapText(fmt.Sprintf("  %-14s", label+":"), strings.Repeat(" ", 16), text))
		}
	}
	field("Type", strings.TrimSuffix(e.Type+", "+e.Unit, ", "))
	field("Default", valueText(e.Default, false))
	field("Valid", e.Valid)
	if e.Scope == "broker" {
		field("Synonyms", strings.Join(e.Synonyms, ", "))
	} else {
		field("Default from", strings.Join(e.Synonyms, ", "))
	}
	field("To change", strings.ReplaceAll(cmp.Or(updateModes[e.Mode], "moldau config set "+e.Scope+" NAME %s=VALUE"), "%s", e.Name))
	if !e.HasEffect {
		field("Note", "Moldau accepts it, but it has no effect yet")
	}
	if !e.InKafka {
		field("Note", "Apache Kafka does not have it")
	}
	return b.String()
}
