//go:build manual && unix

package docs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"
)

// pollTimeout bounds the wait for something that happens asynchronously.
const pollTimeout = 2 * time.Minute

// ready matches what moldau dev and the servers print once they serve clients.
var ready = regexp.MustCompile(`Moldau is ready|msg=ready`)

// A session is a reader with one terminal for each server, and one for everything else.
type session struct {
	t       *testing.T
	dir     string // the working directory of every block
	scratch string
	servers []*process // in the order in which they were started
	printed string     // the standard output of the last block that was run
}

// variables returns the file that carries exported variables from one block to the next.
func (s *session) variables() string { return filepath.Join(s.scratch, "variables") }

func (s *session) export(name, value string) {
	earlier, _ := os.ReadFile(s.variables()) // missing before the first export
	writeFile(s.t, s.variables(), fmt.Sprintf("%sexport %s=%q\n", earlier, name, value), 0o644)
}

// do takes one step. rest holds the steps that follow it.
func (s *session) do(step step, rest []step) error {
	for _, server := range s.servers {
		if server.hasExited() {
			return fmt.Errorf("a server exited before this step: %v\n%s", server.err, server.output())
		}
	}
	switch step.action {
	case "run":
		return s.run(step.text)
	case "do":
		return s.run(step.argument + "\n")
	case "poll":
		return s.poll(step.text, rest)
	case "fails":
		if s.run(step.text) == nil {
			return errors.New("succeeded, but should fail")
		}
	case "background":
		return s.startServer(step.text, readyPattern(step.argument))
	case "given":
		return s.startServer(step.argument+"\n", ready)
	case "interrupt":
		return s.interruptServer()
	case "file":
		writeFile(s.t, filepath.Join(s.dir, step.argument), step.text, 0o600)
	case "output":
		return s.checkOutput(step.text)
	}
	return nil
}

func (s *session) run(script string) error {
	p := s.start(script + fmt.Sprintf("export -p >%q\n", s.variables()))
	<-p.exited
	s.printed = readFile(s.t, p.stdout)
	if p.err != nil {
		return fmt.Errorf("%w\n%s", p.err, p.output())
	}
	s.t.Logf("$ %s%s", script, p.output())
	return nil
}

func (s *session) checkOutput(want string) error {
	if s.printed != want {
		return fmt.Errorf("is not the output, which was:\n%s", s.printed)
	}
	return nil
}

func (s *session) poll(script string, rest []step) error {
	deadline := time.Now().Add(pollTimeout)
	for {
		err := s.run(script)
		if err == nil && len(rest) > 0 && rest[0].action == "output" {
			err = s.checkOutput(rest[0].text)
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(300 * time.Millisecond)
	}
}

// readyPattern interprets the argument of the directive background.
func readyPattern(text string) *regexp.Regexp {
	switch text {
	case "":
		return ready
	case "-":
		return regexp.MustCompile("")
	}
	return regexp.MustCompile(regexp.QuoteMeta(text))
}

func (s *session) startServer(script string, ready *regexp.Regexp) error {
	p := s.start(script)
	for !ready.MatchString(p.output()) {
		select {
		case <-p.exited:
			return fmt.Errorf("exited before it was ready: %v\n%s", p.err, p.output())
		case <-time.After(20 * time.Millisecond):
		}
	}
	s.servers = append(s.servers, p)
	s.t.Logf("$ %s%s", script, p.output())
	return nil
}

// interruptServer signals the whole process group, as Ctrl-C does. It ignores the exit status,
// because make reports the signal even if the broker shuts down cleanly.
func (s *session) interruptServer() error {
	if len(s.servers) == 0 {
		return errors.New("no server is running")
	}
	p := s.servers[len(s.servers)-1]
	s.servers = s.servers[:len(s.servers)-1]
	if err := p.signal(syscall.SIGINT); err != nil {
		return fmt.Errorf("the server had exited: %w\n%s", err, p.output())
	}
	<-p.exited
	if p.ctx.Err() != nil {
		return fmt.Errorf("the server did not stop\n%s", p.output())
	}
	return nil
}
