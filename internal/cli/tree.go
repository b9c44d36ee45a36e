package cli

import (
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/applycmd"
	"github.com/moldau/moldau/internal/cli/backupcmd"
	"github.com/moldau/moldau/internal/cli/clientscmd"
	"github.com/moldau/moldau/internal/cli/clustercmd"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/configcmd"
	"github.com/moldau/moldau/internal/cli/connectcmd"
	"github.com/moldau/moldau/internal/cli/consolecmd"
	"github.com/moldau/moldau/internal/cli/ctxcmd"
	"github.com/moldau/moldau/internal/cli/debugcmd"
	"github.com/moldau/moldau/internal/cli/diskcmd"
	"github.com/moldau/moldau/internal/cli/groupcmd"
	"github.com/moldau/moldau/internal/cli/linkcmd"
	"github.com/moldau/moldau/internal/cli/monitorcmd"
	"github.com/moldau/moldau/internal/cli/nodecmd"
	"github.com/moldau/moldau/internal/cli/partitioncmd"
	"github.com/moldau/moldau/internal/cli/queuecmd"
	"github.com/moldau/moldau/internal/cli/recordcmd"
	"github.com/moldau/moldau/internal/cli/schemacmd"
	"github.com/moldau/moldau/internal/cli/securitycmd"
	"github.com/moldau/moldau/internal/cli/streamscmd"
	"github.com/moldau/moldau/internal/cli/tablecmd"
	"github.com/moldau/moldau/internal/cli/topiccmd"
	"github.com/moldau/moldau/internal/cli/txncmd"
)

// newRootCommand returns the command moldau with all of its subcommands, or only with the one that args
// begin with. The whole tree takes milliseconds to build, and cobra never frees its flags.
func newRootCommand(env *command.Env, nodes nodecmd.Runtime, args ...string) *cobra.Command {
	root := &cobra.Command{
		Use:   "moldau",
		Short: "A streaming broker that speaks the Apache Kafka protocol, and a client for any such broker",
		Long: `A streaming broker that speaks the Apache Kafka protocol, and a client for any such broker.

  moldau dev                     start a broker on this machine, no configuration needed
  echo hello | moldau put words  write a record
  moldau cat words -e            read all records`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          command.NoSuchCommand,
	}
	version := root.Flags().Bool("version", false, "print the version, as moldau version does")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *version {
			return newVersionCommand(env).RunE(cmd, nil)
		}
		return cmd.Help()
	}
	root.SetFlagErrorFunc(command.ExplainFlagError)
	root.SetGlobalNormalizationFunc(command.NormalizeFlag)
	root.CompletionOptions.HiddenDefaultCmd = false
	all := subcommands(nodes)
	if len(args) > 0 && all[args[0]] != nil {
		root.AddCommand(all[args[0]](env))
	} else {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			root.AddCommand(all[name](env))
		}
	}
	command.AcceptUnits(root)
	return root
}

// subcommands returns the constructors of the commands below the root, by name.
func subcommands(nodes nodecmd.Runtime) map[string]func(env *command.Env) *cobra.Command {
	return map[string]func(env *command.Env) *cobra.Command{
		"acl":       securitycmd.NewACLCommand,
		"apply":     applycmd.NewApplyCommand,
		"cat":       recordcmd.NewCatCommand,
		"clients":   clientscmd.NewCommand,
		"cluster":   clustercmd.NewClusterCommand,
		"connect":   connectcmd.NewCommand,
		"console":   consolecmd.NewCommand,
		"ctx":       ctxcmd.NewCommand,
		"diff":      applycmd.NewDiffCommand,
		"disk":      diskcmd.NewCommand,
		"dlq":       queuecmd.NewDLQCommand,
		"doctor":    monitorcmd.NewDoctorCommand,
		"export":    applycmd.NewExportCommand,
		"group":     groupcmd.NewCommand,
		"link":      linkcmd.NewCommand,
		"partition": partitioncmd.NewCommand,
		"perf":      recordcmd.NewPerfCommand,
		"put":       recordcmd.NewPutCommand,
		"queue":     queuecmd.NewCommand,
		"quota":     securitycmd.NewQuotaCommand,
		"registry":  schemacmd.NewRegistryCommand,
		"schema":    schemacmd.NewCommand,
		"secret":    nodecmd.NewSecretCommand,
		"streams":   streamscmd.NewCommand,
		"table":     tablecmd.NewCommand,
		"token":     securitycmd.NewTokenCommand,
		"top":       monitorcmd.NewTopCommand,
		"txn":       txncmd.NewCommand,
		"user":      securitycmd.NewUserCommand,
		"version":   newVersionCommand,

		"backup":  func(env *command.Env) *cobra.Command { return backupcmd.NewCommand(env, new(nodecmd.BackupFlags)) },
		"debug":   func(env *command.Env) *cobra.Command { return debugcmd.NewCommand(env, new(nodecmd.BucketFlags)) },
		"dev":     func(env *command.Env) *cobra.Command { return nodecmd.NewDevCommand(env, nodes) },
		"restore": func(env *command.Env) *cobra.Command { return nodecmd.NewRestoreCommand(env, nodes) },
		"server":  func(env *command.Env) *cobra.Command { return nodecmd.NewServerCommand(env, nodes) },

		// These nouns have a subcommand that works on a node's own files instead of through a client.
		"config": func(env *command.Env) *cobra.Command {
			return withSubcommands(configcmd.NewCommand(env), nodecmd.NewConfigCheckCommand(env))
		},
		"quorum": func(env *command.Env) *cobra.Command {
			return withSubcommands(clustercmd.NewQuorumCommand(env), nodecmd.NewRecoverCommand(env, nodes))
		},
		"topic": func(env *command.Env) *cobra.Command {
			return withSubcommands(topiccmd.NewCommand(env), nodecmd.NewAdoptCommand(env, nodes), backupcmd.NewRestoreTopicCommand(env))
		},
	}
}

func withSubcommands(parent *cobra.Command, more ...*cobra.Command) *cobra.Command {
	parent.AddCommand(more...)
	return parent
}
