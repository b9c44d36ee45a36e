package cli

import (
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

// newRootCommand returns the command moldau with all of its subcommands.
func newRootCommand(env *command.Env, nodes nodecmd.Runtime) *cobra.Command {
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
	root.AddCommand(subcommands(env, nodes)...)
	command.AcceptUnits(root)
	return root
}

func subcommands(env *command.Env, nodes nodecmd.Runtime) []*cobra.Command {
	// Three nouns have a subcommand that works on a node's own files instead of through a client.
	topic := topiccmd.NewCommand(env)
	topic.AddCommand(nodecmd.NewAdoptCommand(env, nodes))
	topic.AddCommand(backupcmd.NewRestoreTopicCommand(env))
	quorum := clustercmd.NewQuorumCommand(env)
	quorum.AddCommand(nodecmd.NewRecoverCommand(env, nodes))
	config := configcmd.NewCommand(env)
	config.AddCommand(nodecmd.NewConfigCheckCommand(env))

	return []*cobra.Command{
		topic,
		quorum,
		config,
		applycmd.NewApplyCommand(env),
		applycmd.NewDiffCommand(env),
		applycmd.NewExportCommand(env),
		backupcmd.NewCommand(env, new(nodecmd.BackupFlags)),
		clientscmd.NewCommand(env),
		clustercmd.NewClusterCommand(env),
		connectcmd.NewCommand(env),
		consolecmd.NewCommand(env),
		ctxcmd.NewCommand(env),
		debugcmd.NewCommand(env, new(nodecmd.BucketFlags)),
		diskcmd.NewCommand(env),
		groupcmd.NewCommand(env),
		linkcmd.NewCommand(env),
		monitorcmd.NewDoctorCommand(env),
		monitorcmd.NewTopCommand(env),
		nodecmd.NewDevCommand(env, nodes),
		nodecmd.NewRestoreCommand(env, nodes),
		nodecmd.NewSecretCommand(env),
		nodecmd.NewServerCommand(env, nodes),
		partitioncmd.NewCommand(env),
		queuecmd.NewCommand(env),
		queuecmd.NewDLQCommand(env),
		recordcmd.NewCatCommand(env),
		recordcmd.NewPerfCommand(env),
		recordcmd.NewPutCommand(env),
		schemacmd.NewCommand(env),
		schemacmd.NewRegistryCommand(env),
		securitycmd.NewACLCommand(env),
		securitycmd.NewQuotaCommand(env),
		securitycmd.NewTokenCommand(env),
		securitycmd.NewUserCommand(env),
		streamscmd.NewCommand(env),
		tablecmd.NewCommand(env),
		txncmd.NewCommand(env),
		newVersionCommand(env),
	}
}
