package connectcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/connect/service"
	"github.com/moldau/moldau/internal/connect/worker"
)

// workerFlags say where the settings of a Connect worker come from.
type workerFlags struct {
	file      string
	overrides []string
}

func (f *workerFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.file, "config", "c", "", "the worker's configuration file: Kafka's connect-distributed.properties, or YAML (.yaml, .yml)")
	_ = cmd.MarkFlagFilename("config", "properties", "yaml", "yml")
	cmd.Flags().StringArrayVar(&f.overrides, "override", nil, "worker setting that takes precedence over the file, NAME=VALUE; may be repeated")
}

func (f *workerFlags) read() (map[string]string, error) {
	if _, err := settings.ReadOverrides(f.overrides); err != nil {
		return nil, command.Usagef("%v", err)
	}
	settings, err := service.ReadSettings(f.file, f.overrides)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, fmt.Errorf("cannot read the worker's configuration: %w; check the path given with --config", err)
	} else if err != nil {
		return nil, command.SettingsError(err)
	}
	return settings, nil
}

// WorkerOptions returns the options of a worker that has the connectors of this binary.
func WorkerOptions(env *command.Env, settings map[string]string, logger *slog.Logger) worker.Options {
	return worker.Options{Settings: settings, Plugins: env.Connectors(), Version: env.Version, Logger: logger}
}

func connectWorker(env *command.Env) *cobra.Command {
	var source workerFlags
	var logs command.LogFlags
	cmd := &cobra.Command{
		Use:   "worker",
		Short: "Run a Connect worker",
		Long: `Run a Connect worker. It is a client of Moldau or Apache Kafka, and serves Kafka Connect's REST API,
by default on 127.0.0.1:8083. Workers with the same group.id share the connectors' tasks.
The configuration file may be a connect-distributed.properties of Apache Kafka, or YAML.
On SIGTERM, the worker commits what its tasks have done and hands them to the other workers.`,
		Example: "  moldau connect worker -c connect-distributed.properties\n  moldau connect worker -c connect-distributed.properties --override listeners=http://127.0.0.1:8084",
		Args:    command.Args(0, 0, "no arguments; give the worker's file with -c, and create connectors with moldau connect create"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			if source.file == "" && len(source.overrides) == 0 {
				return command.Usagef("missing -c FILE with the worker's settings; to try Connect without one, run moldau dev")
			}
			command.IgnoreClosedPipes()
			logger, _, err := logs.Logger(env)
			if err != nil {
				return err
			}
			settings, err := source.read()
			if err != nil {
				return err
			}
			signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) // service managers may send more than one
			if err := service.Run(cmd.Context(), WorkerOptions(env, settings, logger)); err != nil {
				return err
			}
			logger.Info("stopped")
			return nil
		}),
	}
	source.add(cmd)
	logs.Add(cmd, "info")
	return cmd
}
