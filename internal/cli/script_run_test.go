package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
)

// A script is what the commands of one script share. In the test's process, these take the place of
// testscript's commands for processes:
//
//	[!] run moldau ARGS...      exec
//	start NAME moldau ARGS...   exec &NAME&; the output so far is in the files NAME.out and NAME.err
//	[!] finish NAME             wait NAME
//	[!] interrupt NAME          kill -INT NAME, and wait NAME
//	input FILE                  stdin
//	export NAME=VALUE...        env
type script struct {
	t         *testing.T
	inProcess bool
	variables map[string]string // those that moldau gets in the test's process
	input     string            // of the next command
	started   map[string]*startedCommand
	cluster   *embedded.Cluster // the latest
}

type scriptKey struct{}

func scriptOf(ts *testscript.TestScript) *script { return ts.Value(scriptKey{}).(*script) }

// export sets a variable for the rest of a script, and for the commands that it runs.
func export(ts *testscript.TestScript, name, value string) { scriptOf(ts).export(ts, name, value) }

func (s *script) export(to interface{ Setenv(name, value string) }, name, value string) {
	to.Setenv(name, value)
	s.variables[name] = value
	if s.inProcess {
		s.t.Setenv(name, value) // for placeholders in files, and for the fake nodes
	}
}

// program returns moldau with the script's variables and input, for a line that names it first.
func (s *script) program(ts *testscript.TestScript, line []string, stdout, stderr io.Writer) *Program {
	if !s.inProcess || line[0] != "moldau" {
		ts.Fatalf("%s cannot run in the test's process here; use exec", line[0])
	}
	time.Sleep(startTime)
	p := &Program{Stdin: strings.NewReader(s.input), Stdout: stdout, Stderr: stderr, Version: scriptVersion, Nodes: fakeRuntime{}}
	s.input = ""
	for name, value := range s.variables {
		p.Environ = append(p.Environ, name+"="+value)
	}
	return p
}

// scriptCommandTimeout turns a command that hangs into a failure. It is above those that scripts give.
const scriptCommandTimeout = 2 * commandTimeout

// runLine runs moldau to its end, in the way of the script's directory.
func runLine(ts *testscript.TestScript, line []string) outcome {
	s := scriptOf(ts)
	if !s.inProcess {
		return execLine(ts, line)
	}
	var stdout, stderr clitest.Buffer
	ctx, cancel := context.WithTimeout(s.t.Context(), scriptCommandTimeout)
	defer cancel()
	status := s.program(ts, line, &stdout, &stderr).Main(ctx, line[1:])
	if ctx.Err() != nil {
		ts.Fatalf("the command has not ended by itself: %s%s", &stdout, &stderr)
	}
	return outcome{stdout: stdout.String(), stderr: stderr.String(), status: status}
}

func execLine(ts *testscript.TestScript, line []string) outcome {
	err, status := ts.Exec(line[0], line[1:]...), 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		status, err = exit.ExitCode(), nil
	}
	ts.Check(err)
	return outcome{stdout: ts.ReadFile("stdout"), stderr: ts.ReadFile("stderr"), status: status}
}

// show makes an outcome the last output.
func show(ts *testscript.TestScript, got outcome) {
	fmt.Fprint(ts.Stdout(), got.stdout)
	fmt.Fprint(ts.Stderr(), got.stderr)
}

// judge shows the outcome of a command that must succeed, or fail if its line is negated.
func judge(ts *testscript.TestScript, negated bool, got outcome) {
	show(ts, got)
	if (got.status != command.StatusOK) != negated {
		ts.Fatalf("unexpected exit status %d", got.status)
	}
}

// A startedCommand runs while the script goes on.
type startedCommand struct {
	interrupt context.CancelFunc
	ended     chan struct{}
	status    int // set before ended is closed
}

func scriptStart(ts *testscript.TestScript, _ bool, args []string) {
	s, name, line := scriptOf(ts), args[0], args[1:]
	stdout, err := os.Create(ts.MkAbs(name + ".out"))
	ts.Check(err)
	stderr, err := os.Create(ts.MkAbs(name + ".err"))
	ts.Check(err)
	p := s.program(ts, line, stdout, stderr)
	ctx, cancel := context.WithCancel(s.t.Context())
	c := &startedCommand{interrupt: cancel, ended: make(chan struct{})}
	s.started[name] = c
	go func() {
		defer close(c.ended)
		defer stdout.Close()
		defer stderr.Close()
		c.status = p.Main(ctx, line[1:])
	}()
	ts.Defer(func() {
		cancel()
		<-c.ended
	})
}

func scriptFinish(ts *testscript.TestScript, negated bool, args []string) {
	name := args[0]
	c := scriptOf(ts).started[name]
	select {
	case <-c.ended:
	case <-time.After(scriptCommandTimeout):
		ts.Fatalf("%s has not ended", name)
	}
	judge(ts, negated, outcome{stdout: ts.ReadFile(name + ".out"), stderr: ts.ReadFile(name + ".err"), status: c.status})
}

func scriptInterrupt(ts *testscript.TestScript, negated bool, args []string) {
	scriptOf(ts).started[args[0]].interrupt()
	scriptFinish(ts, negated, args)
}

func scriptRun(ts *testscript.TestScript, negated bool, line []string) {
	judge(ts, negated, runLine(ts, line))
}

func scriptInput(ts *testscript.TestScript, _ bool, args []string) {
	scriptOf(ts).input = ts.ReadFile(args[0])
}

func scriptExport(ts *testscript.TestScript, _ bool, args []string) {
	for _, assignment := range args {
		name, value, _ := strings.Cut(assignment, "=")
		export(ts, name, value)
	}
}
