package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
)

// stopTimeout bounds how long a stop waits for clients and other nodes. For its disks it waits as long as they answer.
const stopTimeout = 30 * time.Second

// reservedEnv are the variables with our prefix that are no settings of brokers.
var reservedEnv = func() []string {
	names := []string{brokersEnv, contextEnv, connectURLEnv, registryURLEnv, passwordEnv, tokenEnv}
	for _, flag := range securityFlagNames() {
		names = append(names, flagEnv(flag))
	}
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, "MOLDAU_")
	}
	return names
}()

// configFlags say where the configuration of a broker comes from.
type configFlags struct {
	file      string
	overrides []string
	kafkaEnv  bool
}

func (f *configFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.file, "config", "c", "", "configuration file: Kafka's server.properties, or YAML (.yaml, .yml)")
	_ = cmd.MarkFlagFilename("config", "properties", "yaml", "yml")
	cmd.Flags().BoolVar(&f.kafkaEnv, "kafka-env", false, "read KAFKA_* variables and CLUSTER_ID, with the defaults of the apache/kafka container image")
	f.addOverrides(cmd)
}

func (f *configFlags) addOverrides(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.overrides, "override", nil, "setting that takes precedence over the file and the environment, NAME=VALUE; may be repeated")
}

// load reads the settings of the file, over them those of the environment, over them
// those that the command itself gives, and over all --override.
func (f *configFlags) load(p *Program, given []settings.Entry) (*config.Broker, error) {
	fromFile, err := f.readFile()
	if err != nil {
		return nil, err
	}
	overrides, err := settings.ReadOverrides(f.overrides)
	if err != nil {
		return nil, usagef("%v", err)
	}
	var cfg *config.Broker
	if fromEnv := config.ReadEnviron(p.Environ, reservedEnv...); f.kafkaEnv {
		cfg, err = config.NewInContainer(p.Environ, fromFile, fromEnv, given, overrides)
	} else {
		cfg, err = config.New(fromFile, fromEnv, given, overrides)
	}
	if err != nil {
		return nil, wrongSettings(err)
	}
	return cfg, nil
}

// readFile reads the file of --config or else, with --kafka-env, the mounted file if there is one.
func (f *configFlags) readFile() ([]settings.Entry, error) {
	name, next := f.file, "check the path given with --config"
	if name == "" && f.kafkaEnv {
		name, next = config.ContainerFile, "mount a file that the container's user can read"
	}
	if name == "" {
		return nil, nil
	}
	entries, err := settings.LoadFile(name)
	if f.file == "" && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, fmt.Errorf("cannot read the configuration: %w; %s", err, next)
	} else if err != nil {
		return nil, wrongSettings(err)
	}
	return entries, nil
}

// wrongSettings puts every problem on a line of its own.
func wrongSettings(err error) error {
	if lines := err.Error(); strings.Contains(lines, "\n") {
		return fmt.Errorf("the configuration has several problems:\n  %s", strings.ReplaceAll(lines, "\n", "\n  "))
	}
	return err
}

func (p *Program) server() *cobra.Command {
	var cfgFlags configFlags
	var logs logFlags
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
with the controller role has no vote until you run moldau quorum add. Keep the flag on later starts.`,
		Example: "  moldau server --config server.properties --override log.dirs=/data\n  moldau server --config node2.properties --join one.example.org:9093",
		Args:    names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			outliveReaders()
			logger, level, err := logs.logger(p)
			if err != nil {
				return err
			}
			cfg, err := cfgFlags.load(p, joinSettings(join))
			if err != nil {
				return err
			}
			return p.serve(cmd.Context(), cfg, logger, level, func(b Broker) error {
				logger.Info("ready", "address", b.Addr())
				return nil
			})
		}),
	}
	cfgFlags.add(cmd)
	addJoinFlag(cmd, &join)
	logs.add(cmd, "info")
	return cmd
}

func addJoinFlag(cmd *cobra.Command, addresses *[]string) {
	cmd.Flags().StringSliceVar(addresses, "join", nil, "controller listeners, HOST:PORT, of the existing cluster that this node belongs to")
}

// joinSettings returns the setting that --join stands for.
func joinSettings(addresses []string) []settings.Entry {
	if len(addresses) == 0 {
		return nil
	}
	return []settings.Entry{{Name: "controller.quorum.join", Value: strings.Join(addresses, ","), Where: "--join"}}
}

// outliveReaders has the process go on when whoever reads its output has gone: Go ends one that writes to a broken pipe there.
func outliveReaders() { signal.Ignore(syscall.SIGPIPE) }

// serve runs a broker until ctx is done. ready is called once it serves.
func (p *Program) serve(ctx context.Context, cfg *config.Broker, logger *slog.Logger, level *slog.LevelVar, ready func(Broker) error) error {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) // for good: stop scripts and service managers send more than one
	if len(cfg.WithoutEffect) > 0 {
		logger.Info("ignoring settings that are not implemented", "names", strings.Join(cfg.WithoutEffect, ","))
	}
	for _, w := range cfg.Warnings {
		logger.Warn(w)
	}
	b, err := p.StartBroker(ctx, cfg, logger, level)
	if err != nil {
		if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) { // a node may wait long for the others, and be told not to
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
