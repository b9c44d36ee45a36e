package ctxcmd

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// contextName is compiled at its first use, because that takes megabytes and milliseconds.
var contextName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN][\pL\pN._@:/-]{0,99}$`) })

// NewCommand returns the command moldau ctx.
func NewCommand(env *command.Env) *cobra.Command {
	cmd := command.Group("ctx", "Name clusters, and choose the one that commands connect to", contextList(env), contextAdd(env), contextUse(env), contextRemove(env))
	cmd.Aliases = []string{"context"}
	cmd.Long = `A context is a name for the brokers of a cluster and the way to log in to them. A command connects to the first of these that is set:
--brokers, --context or --command-config, $` + remote.BrokersEnv + `, $` + remote.FlagEnv(remote.CommandConfigFlag) + `, $` + remote.ContextEnv + `, the current context, ` + remote.DefaultBrokers + `.`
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

func newListedContext(name string, c remote.Context, current bool) listedContext {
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
func contextCommand(env *command.Env, cmd *cobra.Command, change func(file *remote.ContextsFile, args []string) error) *cobra.Command {
	var output command.OutputFlag
	cmd.RunE = command.Run(func(_ *cobra.Command, args []string) error {
		file, err := remote.LoadContexts(env)
		if err != nil {
			return err
		}
		if change != nil {
			if err := change(file, args); err != nil {
				return err
			}
			if err := file.Save(); err != nil {
				return err
			}
		}
		return printContexts(env, file, &output)
	})
	output.Add(cmd, "table", "json")
	return cmd
}

func printContexts(env *command.Env, file *remote.ContextsFile, output *command.OutputFlag) error {
	for _, variable := range []string{remote.BrokersEnv, remote.FlagEnv(remote.CommandConfigFlag), remote.ContextEnv} {
		if value, _ := env.Getenv(variable); value != "" && file.Current != "" && value != file.Current {
			fmt.Fprintf(env.Stderr, "warning: $%s takes precedence over the current context; unset it to use %q\n", variable, file.Current)
		}
	}
	list := []listedContext{}
	for _, name := range file.Names() {
		list = append(list, newListedContext(name, file.Contexts[name], name == file.Current))
	}
	if output.JSON() {
		return display.PrintJSON(env.Stdout, list)
	}
	tab := display.NewTable(env.Stdout, "NAME", "CURRENT", "BROKERS")
	for _, c := range list {
		current := "no"
		if c.Current {
			current = "yes"
		}
		brokers := strings.Join(c.Brokers, ",")
		if protocol := c.Settings[clientsec.Protocol]; protocol != "" {
			brokers = protocol + "://" + brokers
		}
		tab.Row(c.Name, current, brokers)
	}
	return tab.Flush()
}

func contextList(env *command.Env) *cobra.Command {
	return contextCommand(env, &cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List contexts", Args: command.Args(0, 0, "no arguments")}, nil)
}

func contextUse(env *command.Env) *cobra.Command {
	var none bool
	cmd := contextCommand(env, &cobra.Command{
		Use:               "use NAME",
		Short:             "Choose the context that commands connect to by default",
		Args:              command.Args(0, 1, "one name"),
		ValidArgsFunction: command.FirstArgument(remote.CompleteContexts(env)),
	}, func(file *remote.ContextsFile, args []string) (err error) {
		switch {
		case none == (len(args) == 1):
			return command.Usagef("give either the name of a context or --none")
		case none:
			file.Current = ""
		default:
			file.Current = args[0]
			_, err = file.Find(file.Current)
		}
		return err
	})
	cmd.Flags().BoolVar(&none, "none", false, "use no context, and connect to "+remote.DefaultBrokers)
	return cmd
}

func contextRemove(env *command.Env) *cobra.Command {
	cmd := contextCommand(env, &cobra.Command{
		Use:               "rm NAME...",
		Aliases:           []string{"delete"},
		Short:             "Remove contexts",
		Args:              command.Args(1, -1, "at least one name"),
		ValidArgsFunction: remote.CompleteContexts(env),
	}, func(file *remote.ContextsFile, args []string) error {
		for _, name := range args {
			if _, err := file.Find(name); err != nil {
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
	return env.AskToDelete(cmd, "context", "")
}
