package cli

import (
	"context"
	"fmt"
	"io"
	"net"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/nodecmd"
)

// A Program is the moldau command, with everything that it takes from its process. Tests run it
// with streams and an environment of their own.
type Program struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Environ        []string // NAME=VALUE
	Version        string

	// Dial makes the clients' connections. If it is nil, package net does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Nodes runs the brokers of dev, server, topic adopt and quorum recover. If it is nil, they are
	// real brokers in this process.
	Nodes nodecmd.Runtime
}

// Main runs the command that args name, without the program's own name, and returns the exit
// status. Cancelling ctx stops the command cleanly.
func (p *Program) Main(ctx context.Context, args []string) int {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stdout, flushStdout := display.GuardTerminal(p.Stdout)
	defer flushStdout()
	stderr, flushStderr := display.GuardTerminal(p.Stderr)
	defer flushStderr()
	env := &command.Env{
		Stdin:      p.Stdin,
		Stdout:     command.WatchPipe(stdout, cancel),
		Stderr:     stderr,
		Environ:    p.Environ,
		Version:    p.Version,
		Dial:       p.Dial,
		Connectors: BuiltinConnectors,
	}
	nodes := p.Nodes
	if nodes == nil {
		nodes = nodecmd.Process{Version: p.Version}
	}
	root := newRootCommand(env, nodes, args...)
	root.SetArgs(args)
	root.SetIn(env.Stdin)
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	cmd, err := root.ExecuteContextC(ctx)
	status, message := command.ExitStatus(ctx, cmd, err)
	if message != "" {
		fmt.Fprintf(p.Stderr, "moldau: %s\n", display.SafeLines(message))
	}
	return status
}
