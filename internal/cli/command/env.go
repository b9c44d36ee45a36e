package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/display"
)

// An Env is everything that a command takes from its process. Commands use it in place of package
// os, so that tests can run several at once, each with its own streams and variables.
//
// An Env does not change once the command tree is built. A command that needs other variables or
// streams for part of its work makes a copy.
type Env struct {
	Stdin io.Reader
	// Stdout gets the data that was asked for, and Stderr everything else. If either is a terminal,
	// it is behind a guard that escapes control characters; see [display.GuardTerminal].
	Stdout, Stderr io.Writer
	Environ        []string // NAME=VALUE
	Version        string

	// Dial makes the clients' connections. If it is nil, package net does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Connectors returns the plugins of this binary's Connect workers.
	Connectors func() []connect.Plugin
}

// Getenv returns the value of an environment variable. If it is set twice, the last value applies.
func (e *Env) Getenv(name string) (value string, set bool) {
	for _, variable := range e.Environ {
		if n, v, ok := strings.Cut(variable, "="); ok && n == name {
			value, set = v, true
		}
	}
	return value, set
}

// Variable is Getenv for callers to which an unset variable is an empty one.
func (e *Env) Variable(name string) string {
	value, _ := e.Getenv(name)
	return value
}

// IsTerminal reports whether w is a terminal that understands escape sequences.
func (e *Env) IsTerminal(w io.Writer) bool {
	name, _ := e.Getenv("TERM")
	return name != "" && name != "dumb" && display.TerminalWidth(w) > 0
}

// Warn prints a warning, unless text is empty.
func (e *Env) Warn(text string) {
	if text != "" {
		fmt.Fprintf(e.Stderr, "warning: %s\n", display.SafeText(text))
	}
}

// WrapText breaks text into lines that fit standard output. The first line starts with head and the
// others with indent, which must have the same length.
func (e *Env) WrapText(head, indent, text string) string {
	columns := cmp.Or(display.TerminalWidth(e.Stdout), display.TableWidth)
	var b strings.Builder
	for rest := display.SafeText(text); rest != ""; head = indent {
		var line string
		line, rest = display.CutToWidth(rest, max(columns-len(head), 2))
		b.WriteString(head + strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}

// NewProgressBar returns a bar on standard error, which is drawn only if that is a terminal.
func (e *Env) NewProgressBar() *display.ProgressBar {
	if !e.IsTerminal(e.Stderr) {
		return display.NewProgressBar(e.Stderr, 0)
	}
	return display.NewProgressBar(e.Stderr, display.TerminalWidth(e.Stderr))
}

// NewProgressBarBesideOutput is like NewProgressBar, for a command that prints while it works. The
// bar is drawn only if standard output is a file: a terminal, or a pipe that ends in one, would mix
// the two.
func (e *Env) NewProgressBarBesideOutput() *display.ProgressBar {
	_, file := e.Stdout.(*os.File) // WatchPipe has wrapped a pipe
	if !file || display.TerminalWidth(e.Stdout) > 0 {
		return display.NewProgressBar(e.Stderr, 0)
	}
	return e.NewProgressBar()
}

// DialTCP connects to address with Dial, or with package net if that is nil.
func (e *Env) DialTCP(ctx context.Context, address string) (net.Conn, error) {
	if e.Dial != nil {
		return e.Dial(ctx, "tcp", address)
	}
	return sockets.Dial(ctx, "tcp", address)
}
