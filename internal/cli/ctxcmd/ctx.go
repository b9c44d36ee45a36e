package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/security/clientsec"
)

const contextEnv = "MOLDAU_CONTEXT"

// contextName is compiled at its first use, because that takes megabytes and milliseconds.
var contextName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN][\pL\pN._@:/-]{0,99}$`) })

func (p *Program) contexts() *cobra.Command {
	cmd := group("ctx", "Name clusters, and choose the one that commands connect to", p.contextList(), p.contextAdd(), p.contextUse(), p.contextRemove())
	cmd.Aliases = []string{"context"}
	cmd.Long = `A context is a name for the brokers of a cluster and the way to log in to them. A command connects to the first of these that is set:
--brokers, --context or --command-config, $` + brokersEnv + `, $` + flagEnv(commandConfigFlag) + `, $` + contextEnv + `, the current context, ` + defaultBrokers + `.`
	return cmd
}

// listedContext is one element of what the ctx commands print with -o json.
type listedContext struct {
	Name    string   `json:"name"`
	Brokers []string `json:"brokers"`
	Current bool     `json:"current"`

	Settings    clientsec.Settings `json:"settings,omitempty"` // with secrets masked
	ConnectURL  string             `json:"connect_url,omitempty"`
	RegistryURL string             `json:"registry_url,omitempty"`
}

func newListedContext(name string, c clusterContext, current bool) listedContext {
	listed := listedContext{Name: name, Brokers: c.Brokers, Current: current, Settings: clientsec.Settings{}, ConnectURL: c.ConnectURL, RegistryURL: c.RegistryURL}
	for setting, value := range c.Settings {
		if listed.Settings[setting] = value; clientsec.IsSecret(setting) {
			listed.Settings[setting] = "********"
		}
	}
	return listed
}

// contextCommand completes cmd: it applies change to the file, unless that is nil, and prints the
// contexts as they are then.
func (p *Program) contextCommand(cmd *cobra.Command, change func(file *contextsFile, args []string) error) *cobra.Command {
	var output outputFlag
	cmd.RunE = run(func(_ *cobra.Command, args []string) error {
		file, err := p.loadContexts()
		if err != nil {
			return err
		}
		if change != nil {
			if err := change(file, args); err != nil {
				return err
			}
			if err := file.save(); err != nil {
				return err
			}
		}
		return p.printContexts(file, &output)
	})
	output.add(cmd, "table", "json")
	return cmd
}

func (p *Program) printContexts(file *contextsFile, output *outputFlag) error {
	for _, variable := range []string{brokersEnv, flagEnv(commandConfigFlag), contextEnv} {
		if value, _ := p.getenv(variable); value != "" && file.Current != "" && value != file.Current {
			fmt.Fprintf(p.Stderr, "warning: $%s takes precedence over the current context; unset it to use %q\n", variable, file.Current)
		}
	}
	list := []listedContext{}
	for _, name := range file.names() {
		list = append(list, newListedContext(name, file.Contexts[name], name == file.Current))
	}
	if output.json() {
		return printJSON(p.Stdout, list)
	}
	tab := newTable(p.Stdout, "NAME", "CURRENT", "BROKERS")
	for _, c := range list {
		current := "no"
		if c.Current {
			current = "yes"
		}
		brokers := strings.Join(c.Brokers, ",")
		if protocol := c.Settings[clientsec.Protocol]; protocol != "" {
			brokers = protocol + "://" + brokers
		}
		tab.row(c.Name, current, brokers)
	}
	return tab.flush()
}

func (p *Program) contextList() *cobra.Command {
	return p.contextCommand(&cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List contexts", Args: names(0, 0, "no arguments")}, nil)
}

func (p *Program) contextUse() *cobra.Command {
	var none bool
	cmd := p.contextCommand(&cobra.Command{
		Use:               "use NAME",
		Short:             "Choose the context that commands connect to by default",
		Args:              names(0, 1, "one name"),
		ValidArgsFunction: firstArgument(p.completeContexts),
	}, func(file *contextsFile, args []string) (err error) {
		switch {
		case none == (len(args) == 1):
			return usagef("give either the name of a context or --none")
		case none:
			file.Current = ""
		default:
			file.Current = args[0]
			_, err = file.find(file.Current)
		}
		return err
	})
	cmd.Flags().BoolVar(&none, "none", false, "use no context, and connect to "+defaultBrokers)
	return cmd
}

func (p *Program) contextRemove() *cobra.Command {
	cmd := p.contextCommand(&cobra.Command{
		Use:               "rm NAME...",
		Aliases:           []string{"delete"},
		Short:             "Remove contexts",
		Args:              names(1, -1, "at least one name"),
		ValidArgsFunction: p.completeContexts,
	}, func(file *contextsFile, args []string) error {
		for _, name := range args {
			if _, err := file.find(name); err != nil {
				return err
			}
		}
		for _, name := range args {
			if delete(file.Contexts, name); name == file.Current {
				file.Current = ""
			}
		}
		return nil
	})
	return p.askToDelete(cmd, "context", "")
}

func (p *Program) completeContexts(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	var offered []string
	if file, err := p.loadContexts(); err == nil {
		offered = slices.DeleteFunc(file.names(), func(name string) bool { return slices.Contains(args, name) })
	}
	return offered, cobra.ShellCompDirectiveNoFileComp
}

// isDefaultTarget reports whether a command without --brokers connects to exactly these brokers.
func (p *Program) isDefaultTarget(brokers string) bool {
	client := clientFlags{p: p}
	client.add(new(cobra.Command))
	seeds, err := client.seeds()
	return err == nil && strings.Join(seeds, ",") == brokers
}
