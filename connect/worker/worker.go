// Package worker builds a Connect worker with connectors of your own:
//
//	func main() {
//		worker.Main(orders.Source, file.Sink)
//	}
//
// The program is run as `moldau connect worker` is, with the same settings, REST API and metrics. It
// has Kafka's converters, transforms and predicates, and the plugins that it is given. All workers of
// a cluster need the same plugins.
package worker

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/service"
	"github.com/moldau/moldau/internal/connect/worker"
)

// Config is what a worker runs with.
type Config struct {
	// Settings are those of connect-distributed.properties.
	Settings map[string]string
	Plugins  []connect.Plugin
	Logger   *slog.Logger // nil means slog.Default()
}

// Run runs a worker until ctx ends, after which it hands its tasks to the other workers and returns
// nil. It returns an error if the settings are invalid or the brokers reject the worker; it waits for
// brokers that are down.
func Run(ctx context.Context, cfg Config) error {
	version := "unknown"
	if build, ok := debug.ReadBuildInfo(); ok {
		version = cmp.Or(build.Main.Version, version)
	}
	return service.Run(ctx, worker.Options{Settings: cfg.Settings, Plugins: cfg.Plugins, Version: version, Logger: cmp.Or(cfg.Logger, slog.Default())})
}

// Main is the whole main function of a worker. It takes the flags -c FILE and --override NAME=VALUE,
// runs until an interrupt or SIGTERM, and exits.
func Main(plugins ...connect.Plugin) {
	flags := flag.NewFlagSet(os.Args[0], flag.ExitOnError)
	file := flags.String("c", "", "the worker's properties `file`")
	var overrides []string
	flags.Func("override", "a setting as `NAME=VALUE`, which takes precedence over the file; can be repeated", func(entry string) error {
		overrides = append(overrides, entry)
		return nil
	})
	if _ = flags.Parse(os.Args[1:]); flags.NArg() > 0 || flags.NFlag() == 0 {
		flags.Usage()
		os.Exit(2)
	}
	// The first signal asks for a clean stop; the second has the system's effect.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	settings, err := service.ReadSettings(*file, overrides)
	if err == nil {
		err = Run(ctx, Config{Settings: settings, Plugins: plugins, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))})
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[0], err)
		os.Exit(1)
	}
	os.Exit(0)
}
