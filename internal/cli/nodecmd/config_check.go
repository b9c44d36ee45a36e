package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/broker/config"
)

func (p *Program) configExplain() *cobra.Command {
	output := outputFlag{}
	cmd := &cobra.Command{
		Use:   "explain CONFIG...",
		Short: "Say what configs do, and show their defaults and valid values",
		Long: `Say what configs do in this release of Moldau, and show their defaults and valid values. No broker is needed.
moldau config get shows the values that a cluster uses.`,
		Example:           "  moldau config explain retention.ms",
		Args:              names(1, -1, "at least one config"),
		ValidArgsFunction: cobra.FixedCompletions(config.Names(), cobra.ShellCompDirectiveNoFileComp),
		RunE: run(func(_ *cobra.Command, names []string) error {
			var all []config.Explanation
			for _, name := range names {
				scopes, err := config.Explain(name)
				if err != nil {
					return err
				}
				all = append(all, scopes...)
			}
			if output.json() {
				return printJSON(p.Stdout, all)
			}
			var texts []string
			for _, e := range all {
				texts = append(texts, p.explanationText(e))
			}
			_, err := fmt.Fprint(p.Stdout, strings.Join(texts, "\n"))
			return err
		}),
	}
	output.add(cmd, "text", "json")
	return cmd
}

// updateModes says how to change a broker setting, by config.Mode.
var updateModes = map[string]string{
	config.ReadOnly.String():    "in the configuration file, with a restart",
	config.PerBroker.String():   "moldau config set broker ID %s=VALUE",
	config.ClusterWide.String(): "moldau config set cluster %s=VALUE, or for one broker",
}

func (p *Program) explanationText(e config.Explanation) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s (%s config)\n", e.Name, e.Scope)
	b.WriteString(p.wrapText("  ", "  ", e.Description) + "\n")
	field := func(label, text string) {
		if text != "" {
			b.WriteString(p.wrapText(fmt.Sprintf("  %-14s", label+":"), strings.Repeat(" ", 16), text))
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

// wrapText breaks text into lines that fit standard output, the first after head and the others
// after indent, which is as long.
func (p *Program) wrapText(head, indent, text string) string {
	columns := cmp.Or(terminalWidth(p.Stdout), tableWidth)
	var b strings.Builder
	for rest := safeText(text); rest != ""; head = indent {
		var line string
		line, rest = cutToWidth(rest, max(columns-len(head), 2))
		b.WriteString(head + strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}

// checkedConfig is config check -o json.
type checkedConfig struct {
	Valid         bool         `json:"valid"`
	Errors        []string     `json:"errors"`
	Warnings      []string     `json:"warnings"`
	WithoutEffect []string     `json:"without_effect"`
	Node          *checkedNode `json:"node"` // nil unless it is valid
}

// checkedNode is what shows whether a file was read as its author meant it.
type checkedNode struct {
	ID         int32    `json:"id"`
	Listeners  []string `json:"listeners"`
	Advertised []string `json:"advertised_listeners"`
	LogDirs    []string `json:"log_dirs"`
}

func (p *Program) configCheck() *cobra.Command {
	output, flags := outputFlag{}, configFlags{}
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Validate a configuration file without starting a node",
		Long: `Validate a properties or YAML file as moldau server would, together with the environment and --override.
It opens no port and no data directory. The exit status is 1 if the configuration is invalid.`,
		Example:           "  moldau config check server.properties",
		Args:              names(1, 1, "one file"),
		ValidArgsFunction: cobra.FixedCompletions([]string{"properties", "yaml", "yml"}, cobra.ShellCompDirectiveFilterFileExt),
		RunE: run(func(_ *cobra.Command, args []string) error {
			if flags.file = args[0]; flags.file == "" {
				return usagef("the name of the file is empty")
			}
			cfg, err := flags.load(p, nil)
			if _, usage := errors.AsType[*usageError](err); usage {
				return err
			}
			if unreadable, ok := errors.AsType[*fs.PathError](err); ok && unreadable.Path == flags.file {
				err = fmt.Errorf("cannot read the configuration: %w; check the path", unreadable)
			}
			switch {
			case output.json():
				return errors.Join(printJSON(p.Stdout, newCheckedConfig(cfg, err)), err)
			case err != nil:
				return err
			}
			return p.printValidConfig(flags.file, newCheckedConfig(cfg, nil))
		}),
	}
	flags.addOverrides(cmd)
	output.add(cmd, "text", "json")
	return cmd
}

func newCheckedConfig(cfg *config.Broker, err error) checkedConfig {
	c := checkedConfig{Valid: err == nil, Errors: []string{}, Warnings: []string{}, WithoutEffect: []string{}}
	if err != nil {
		if c.Errors = strings.Split(err.Error(), "\n  "); len(c.Errors) > 1 {
			c.Errors = c.Errors[1:] // without the heading of wrongSettings
		}
		return c
	}
	c.Warnings, c.WithoutEffect = append(c.Warnings, cfg.Warnings...), append(c.WithoutEffect, cfg.WithoutEffect...)
	c.Node = &checkedNode{int32(cfg.NodeID), listenerTexts(slices.Concat(cfg.Listeners, cfg.ControllerListeners)), listenerTexts(cfg.Advertised), cfg.LogDirs}
	return c
}

func listenerTexts(listeners []config.Listener) []string {
	texts := []string{}
	for _, l := range listeners {
		texts = append(texts, l.String())
	}
	return texts
}

func (p *Program) printValidConfig(file string, c checkedConfig) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s is valid.\n", safeText(file))
	field := func(label string, values ...string) {
		b.WriteString(p.wrapText(fmt.Sprintf("  %-22s", label+":"), strings.Repeat(" ", 24), strings.Join(values, ", ")))
	}
	field("node.id", fmt.Sprint(c.Node.ID))
	field("listeners", c.Node.Listeners...)
	field("advertised.listeners", c.Node.Advertised...)
	field("log.dirs", c.Node.LogDirs...)
	field("without effect", c.WithoutEffect...)
	for _, w := range c.Warnings {
		field("warning", w)
	}
	_, err := fmt.Fprint(p.Stdout, b.String())
	return err
}
