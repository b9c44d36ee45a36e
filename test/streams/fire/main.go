//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/moldau/moldau/streams"
)

var commands = map[string]func(ctx context.Context, args []string) error{
	"faults":          runFaults,
	"faults-instance": runOrders,
	"memory":          runMemory,
	"memory-instance": runBlobs,
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := errors.New("usage: fire faults|memory [flags]")
	if len(os.Args) > 1 && commands[os.Args[1]] != nil {
		err = commands[os.Args[1]](ctx, os.Args[2:])
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fire:", err)
		os.Exit(1)
	}
}

// runApp runs an application until ctx ends.
func runApp(ctx context.Context, name string, topology func(*streams.Builder), brokers, dir string, opts ...streams.Option) error {
	opts = append(opts, streams.Brokers(strings.Split(brokers, ",")...), streams.StateDir(dir),
		streams.Logger(slog.New(slog.NewTextHandler(os.Stderr, nil))))
	app, err := streams.New(name, topology, opts...)
	if err != nil {
		return err
	}
	return app.Run(ctx)
}
