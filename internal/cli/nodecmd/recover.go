package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/ids"
)

var errNotConfirmed = errors.New("nothing was changed; to recover from this node, run the command again with --yes")

// NewRecoverCommand returns the command moldau quorum recover.
func NewRecoverCommand(env *command.Env, rt Runtime) *cobra.Command {
	var cfgFlags configFlags
	var logs command.LogFlags
	var join []string
	var yes bool
	var output command.OutputFlag
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Rebuild a quorum that is lost for good from a surviving controller",
		Long: `Make a surviving controller the only voter, after a majority of the voters has been lost for good.
Run it on that node, while it is stopped, with the flags of its moldau server command.

Without --yes, it shows how far this node's metadata goes and what may be lost, and changes nothing. If
several controllers have survived, compare them and recover only the one whose metadata goes furthest.`,
		Example: "  moldau quorum recover --config server.properties\n  moldau quorum recover --config server.properties --yes",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			logger, _, err := logs.Logger(env)
			if err != nil {
				return err
			}
			cfg, err := cfgFlags.load(env, joinSettings(join))
			if err != nil {
				return err
			}
			return recoverQuorum(cmd.Context(), env, rt, cfg, logger, yes, &output)
		}),
	}
	cfgFlags.add(cmd)
	addJoinFlag(cmd, &join)
	cmd.Flags().BoolVar(&yes, "yes", false, "recover, and accept the possible loss")
	output.Add(cmd, "text", "json")
	logs.Add(cmd, "warn")
	return cmd
}

// recovery is what quorum recover -o json prints.
type recovery struct {
	ClusterID   string       `json:"cluster_id"`
	Voters      []ids.NodeID `json:"voters"` // before the recovery
	LogEnd      ids.Offset   `json:"log_end"`
	Uncommitted int          `json:"uncommitted"`
	LastWrite   time.Time    `json:"last_write,omitzero"`
	Recovered   bool         `json:"recovered"`
}

func recoverQuorum(ctx context.Context, env *command.Env, rt Runtime, cfg *config.Broker, logger *slog.Logger, yes bool, output *command.OutputFlag) error {
	text := *env
	if output.JSON() {
		text.Stdout = env.Stderr // the warnings are still due
	}
	var found *recovery
	err := rt.RecoverQuorum(ctx, cfg, logger, func(s broker.Survivor) error {
		found = &recovery{
			ClusterID:   s.ClusterID,
			Voters:      s.Voters,
			LogEnd:      s.LogEnd,
			Uncommitted: s.Uncommitted,
			LastWrite:   s.LastWrite.UTC(),
		}
		if err := printSurvivor(&text, cfg.NodeID, s); err != nil || yes {
			return err
		}
		return errNotConfirmed
	})
	if output.JSON() && found != nil {
		found.Recovered = err == nil
		err = errors.Join(err, display.PrintJSON(env.Stdout, found))
	}
	if err == nil {
		_, err = fmt.Fprintf(text.Stdout, recoveredAdvice, cfg.NodeID)
	}
	return err
}

func printSurvivor(env *command.Env, node ids.NodeID, s broker.Survivor) error {
	written := ""
	if !s.LastWrite.IsZero() {
		written = ", last written " + s.LastWrite.UTC().Format(time.RFC3339)
	}
	_, err := fmt.Fprintf(env.Stdout, "Cluster %s, voters %v\nThe metadata log of node %d ends at offset %d%s (%d entries are not known to be committed, and are kept).\n%s",
		s.ClusterID, s.Voters, node, s.LogEnd, written, s.Uncommitted, recoveryWarning)
	return err
}

const recoveryWarning = `
Whatever the quorum decided after that is lost:
  - Newer topics and partitions disappear, deleted ones return, and configs, ACLs and users revert.
  - Retention and compaction are paused until you confirm the configs, as moldau cluster health explains.
  - Replicas return to where they were before later moves. Brokers set newer records aside, and delete none.
  - Partitions whose in-sync replicas were all on lost nodes stay offline until an unclean election.
The lost voters must not start with their old metadata: a majority of them that cannot reach this node would run a second cluster.
On each that still has its disk, move __cluster_metadata-0 away and set metadata.log.dir to a new directory. It keeps its replicas.
`

const recoveredAdvice = `
Node %d is now the only voter. Stop all other nodes, start this one, and then start the others with --join.
Add voters with moldau quorum add, and run moldau cluster health.
`
