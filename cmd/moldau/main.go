// Command moldau is the broker and its command line.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/moldau/moldau/internal/cli"
)

// version is the release; make dist sets it through the linker.
var version string

func main() {
	ctx := context.Background()
	if !signal.Ignored(syscall.SIGHUP) { // as after nohup
		ctx, _ = signal.NotifyContext(ctx, syscall.SIGHUP) // for good: a terminal that closes sends more than one
	}
	// The first of these asks for a clean end; the second has the system's effect.
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	program := &cli.Program{
		Stdin:   os.Stdin,
		Stdout:  os.Stdout,
		Stderr:  os.Stderr,
		Environ: os.Environ(),
		Version: cli.BuildVersion(version),
	}
	os.Exit(program.Main(ctx, os.Args[1:]))
}
