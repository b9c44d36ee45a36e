package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
)

// stopTimeout bounds how long a shutdown waits for clients and other nodes. It waits for the disks
// for as long as they respond.
const stopTimeout = 30 * time.Second

// NewServerCommand returns the command moldau server.
func NewServerCommand(env *command.Env, rt Runtime) *cobra.Command {
	var cfgFlags configFlags
	var logs command.LogFlags
	var join []string
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a broker or a controller with a configuration file",
		Long: `Run a node: a broker, a controller or both, depending on process.roles. The configuration file may be
an unchanged server.properties of Apache Kafka, or YAML. Environment variables (MOLDAU_LOG_DIRS for
log.dirs) take precedence over the file, and --override over both.
An empty data directory is formatted automatically. SIGTERM shuts the node down cleanly.

With --kafka-env, which the container image passes, KAFKA_LOG_DIRS sets log.dirs too, and a cluster
needs no secret. Without that flag, KAFKA_* variables have no effect.

With --join, the node becomes part of an existing cluster, whose cluster.secret.file it needs. A node
with the controller role has no vote until you run moldau quorum add. Keep the flag on later starts.

With --expected-cluster-id, the node refuses the data and the controllers of any other cluster, and
does not found a new one on empty disks. Set it once the cluster exists.`,
		Example: "  moldau server --config server.properties --override log.dirs=/data\n  moldau server --config node2.properties --join one.example.org:9093",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			command.IgnoreClosedPipes()
			logger, level, err := logs.Logger(env)
			if err != nil {
				return err
			}
			cfg, err := cfgFlags.load(env, joinSettings(join))
			if err != nil {
				return err
			}
			return serve(cmd.Context(), rt, cfg, logger, level, func(b Broker) error {
				logger.Info("ready", "address", b.Addr())
				return nil
			})
		}),
	}
	cfgFlags.add(cmd)
	addJoinFlag(cmd, &join)
	logs.Add(cmd, "info")
	return cmd
}

// serve runs a broker until ctx is done or the broker fails. It calls ready once the broker is
// serving.
func serve(ctx context.Context, rt Runtime, cfg *config.Broker, logger *slog.Logger, level *slog.LevelVar, ready func(Broker) error) error {
	if len(cfg.WithoutEffect) > 0 {
		logger.Info("ignoring settings that are not implemented", "names", strings.Join(cfg.WithoutEffect, ","))
	}
	for _, w := range cfg.Warnings {
		logger.Warn(w)
	}
	b, err := rt.StartBroker(ctx, cfg, logger, level)
	if err != nil {
		if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) { // interrupted while it waited for other nodes
			logger.Info("stopped before it was ready", "err", err)
			return nil
		}
		return err
	}
	runErr := ready(b)
	if runErr == nil {
		select {
		case <-ctx.Done():
			logger.Info("stopping")
		case why := <-b.Failed():
			runErr = fmt.Errorf("the broker failed: %w", why)
		}
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err := b.Stop(stopping); err != nil {
		return errors.Join(runErr, fmt.Errorf("the broker did not stop cleanly: %w; the next start recovers its logs", err))
	}
	if runErr == nil {
		logger.Info("stopped")
	}
	return runErr
}
