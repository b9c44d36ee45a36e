package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// The exit statuses.
const (
	statusOK         = 0
	statusError      = 1
	statusUsage      = 2
	statusIncomplete = 3   // of connect verify
	statusPipe       = 141 // what a shell reports for a process that SIGPIPE ended
)

// Program is what a process gives the commands.
type Program struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Environ        []string // NAME=VALUE
	Version        string

	// StartBroker starts a broker, which serves when it returns. level is the least that logger logs; the broker may change it.
	StartBroker func(ctx context.Context, cfg *config.Broker, logger *slog.Logger, level *slog.LevelVar) (Broker, error)
	// AdoptTopics registers the partitions in a directory of a stopped broker.
	AdoptTopics func(ctx context.Context, cfg *config.Broker, logger *slog.Logger, dir string) ([]Adopted, error)
	// RecoverQuorum makes a stopped controller the only voter of its quorum, if confirm returns nil.
	RecoverQuorum func(ctx context.Context, cfg *config.Broker, logger *slog.Logger, confirm func(Survivor) error) error
	// Dial makes the clients' connections; nil dials with package net.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Broker is a broker that runs in this process.
type Broker interface {
	Addr() string    // HOST:PORT for clients
	HTTPURL() string // "" without an HTTP listener
	Stop(ctx context.Context) error
	Failed() <-chan error // gets why the broker cannot go on
}

// Adopted is a topic that AdoptTopics registered.
type Adopted struct {
	Topic      string
	ID         ids.TopicID
	Partitions int
	Configs    map[string]string
}

// getenv returns a variable of the environment, the last where it stands twice.
func (p *Program) getenv(name string) (value string, set bool) {
	for _, e := range p.Environ {
		if n, v, ok := strings.Cut(e, "="); ok && n == name {
			value, set = v, true
		}
	}
	return value, set
}

// Main runs the command that args, without the program's name, ask for and returns the
// exit status. Cancelling ctx ends it cleanly.
func (p *Program) Main(ctx context.Context, args []string) int {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watched := *p
	stdout, flushStdout := guardTerminal(p.Stdout)
	defer flushStdout()
	stderr, flushStderr := guardTerminal(p.Stderr)
	defer flushStderr()
	watched.Stdout, watched.Stderr = watchPipe(stdout, cancel), stderr
	root := watched.root()
	root.SetArgs(args)
	root.SetIn(p.Stdin)
	root.SetOut(watched.Stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	status, message := conclude(ctx, cmd, err)
	if message != "" {
		fmt.Fprintf(p.Stderr, "moldau: %s\n", safeLines(message))
	}
	return status
}

// conclude returns the exit status of a command that returned err, and what is left to say.
func conclude(ctx context.Context, cmd *cobra.Command, err error) (status int, message string) {
	_, failed := errors.AsType[*runError](err)
	usage, _ := errors.AsType[*usageError](err)
	switch {
	case errors.Is(context.Cause(ctx), errPipeClosed):
		if errors.Is(err, errPipeClosed) { // perhaps among others
			return statusPipe, err.Error()
		}
		return statusPipe, errPipeClosed.Error()
	case err == nil:
		return statusOK, ""
	case errors.Is(err, errSilent):
		return statusError, ""
	case errors.Is(err, errIncomplete):
		return statusIncomplete, err.Error()
	case failed && ctx.Err() != nil:
		message = strings.ReplaceAll(err.Error(), context.Canceled.Error(), errInterrupted.Error())
		if strings.HasSuffix(message, errInterrupted.Error()) {
			message += "; check how far it got before you run it again"
		}
		return statusError, message
	case failed:
		return statusError, adviseOnRights(err)
	case usage != nil && usage.advised:
		return statusUsage, err.Error()
	}
	return statusUsage, fmt.Sprintf("%v\nTry '%s --help'.", err, cmd.CommandPath())
}

// runError is an error of a command that was typed right. Every other error is one of
// usage: what cobra refuses, and what commands return as usageError.
type runError struct{ err error }

func (e *runError) Error() string { return e.err.Error() }
func (e *runError) Unwrap() error { return e.err }

// usageError is something wrong with flags or arguments that cobra cannot see.
type usageError struct {
	text    string
	advised bool // text ends with the next step
}

func (e *usageError) Error() string { return e.text }

func usagef(format string, args ...any) error {
	return &usageError{text: fmt.Sprintf(format, args...)}
}

// errSilent ends a command with status 1 after it has said itself what is wrong.
var errSilent = errors.New("already reported")

// errIncomplete ends a comparison that has found no difference in what it could compare.
var errIncomplete = errors.New("could not be compared in full")

// errInterrupted ends a command that was told to stop before it had done all of its work.
var errInterrupted = errors.New("interrupted before completion")

// run makes a cobra function of f whose errors are not errors of usage.
func run(f func(cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		err := f(cmd, args)
		var usage *usageError
		if err == nil || errors.As(err, &usage) {
			return err
		}
		return &runError{err}
	}
}

func (p *Program) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "moldau",
		Short: "A streaming broker that speaks the Apache Kafka protocol, and a client for any such broker",
		Long: `A streaming broker that speaks the Apache Kafka protocol, and a client for any such broker.

  moldau dev                     start a broker on this machine, no configuration needed
  echo hello | moldau put words  write a record
  moldau cat words -e            read all records`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          noSuchCommand,
	}
	version := root.Flags().Bool("version", false, "print the version, as moldau version does")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *version {
			return p.version().RunE(cmd, nil)
		}
		return cmd.Help()
	}
	root.SetFlagErrorFunc(explainFlagError)
	root.SetGlobalNormalizationFunc(normalizeFlag)
	root.CompletionOptions.HiddenDefaultCmd = false
	root.AddCommand(p.dev(), p.server(), p.topic(), p.partition(), p.put(), p.cat(), p.consumerGroup(), p.config(), p.top(), p.doctor(), p.txn(), p.streams(), p.cluster(), p.quorum(), p.secret(), p.debug(), p.version())
	root.AddCommand(p.connect(), p.console(), p.registry(), p.contexts(), p.perf(), p.user(), p.acls(), p.quotas(), p.queue(), p.deadLetters(), p.schemas())
	acceptUnits(root)
	return root
}

// group makes a command that only holds others.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  noSuchCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	g.AddCommand(commands...)
	return g
}

// noSuchCommand refuses arguments of a command that only holds others, which cobra
// would take without a word.
func noSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	text := fmt.Sprintf("unknown command %q", cmd.CommandPath()+" "+args[0])
	if cmd.SuggestionsMinimumDistance <= 0 {
		cmd.SuggestionsMinimumDistance = 2
	}
	if ours, known := kafkaCommandNames[args[0]]; known && (!cmd.HasParent() || cmd.Name() == "topic") {
		text += fmt.Sprintf("; did you mean %q?", "moldau "+ours)
	} else if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		text += fmt.Sprintf("; did you mean %q?", cmd.CommandPath()+" "+near[0])
	}
	return usagef("%s", text)
}

// names makes a check of the arguments: at least least of them, at most most where
// that is not negative; what says what they are.
func names(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return usagef("missing argument; %s takes %s", cmd.CommandPath(), what)
		case most >= 0 && len(args) > most:
			return usagef("unexpected argument %q; %s takes %s", args[most], cmd.CommandPath(), what)
		}
		return nil
	}
}
