package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
)

// A ptyCommand is a command whose three streams are one terminal.
type ptyCommand struct {
	keyboard io.Writer
	screen   clitest.Buffer
	status   chan int // gets the exit status once the screen is complete
}

func (c *testCluster) startOnPTY(columns uint16, args ...string) *ptyCommand {
	c.t.Helper()
	outer, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	c.Must(err)
	c.Must(unix.IoctlSetPointerInt(int(outer.Fd()), unix.TIOCSPTLCK, 0))
	c.Must(unix.IoctlSetWinsize(int(outer.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: columns}))
	number, err := unix.IoctlGetInt(int(outer.Fd()), unix.TIOCGPTN)
	c.Must(err)
	inner, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	c.Must(err)

	r := &ptyCommand{keyboard: outer, status: make(chan int, 1)}
	p := &Program{Stdin: inner, Stdout: inner, Stderr: inner, Environ: []string{remote.BrokersEnv + "=" + c.brokers, "TERM=xterm"}}
	ctx, cancel := context.WithTimeout(c.t.Context(), commandTimeout)
	status := make(chan int, 1)
	go func() {
		defer cancel()
		status <- p.Main(ctx, args)
		_, _ = io.WriteString(outer, "\nq\n") // ends a read that the command has left behind
		inner.Close()
	}()
	go func() {
		_, _ = io.Copy(&r.screen, outer) // ends with EIO when inner is closed
		outer.Close()
		r.status <- <-status
	}()
	return r
}

func (c *testCluster) typeAfter(r *ptyCommand, prompt, keys string) {
	c.t.Helper()
	c.until(prompt, func() bool { return strings.Contains(r.screen.String(), prompt) })
	if _, err := io.WriteString(r.keyboard, keys); err != nil {
		c.t.Fatal(err)
	}
}

func TestRealRemoveAsksOnATerminal(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.ok("", "topic", "create", "a", "b", "c")
	const ctrlD = "\x04"
	for _, tt := range []struct {
		keys   string
		status int
	}{{"\n", command.StatusError}, {"no\n", command.StatusError}, {ctrlD, command.StatusError}, {"y\n", command.StatusOK}} { // y fails if an earlier one has deleted
		r := c.startOnPTY(80, "topic", "rm", "a")
		c.typeAfter(r, "Delete topic a with all records? [y/N] ", tt.keys)
		if status := <-r.status; status != tt.status {
			t.Errorf("%q: status %d: %s", tt.keys, status, r.screen.String())
		}
	}
	if r := c.startOnPTY(80, "topic", "rm", "b", "--yes"); <-r.status != command.StatusOK {
		t.Errorf("with --yes: %s", r.screen.String())
	}
	c.ok("", "topic", "rm", "c")
	c.until("all topics to be deleted", func() bool { return c.ok("", "topic", "ls", "-o", "json").stdout == "[]\n" })
}

func TestRealDeletingTieredRecordsAsksOnATerminal(t *testing.T) {
	t.Parallel()
	c, _ := startTiered(t)
	c.ok("", "config", "set", "topic", "t", "remote.log.delete.on.disable=true")
	for _, args := range [][]string{
		{"topic", "rm", "t"},
		{"topic", "alter", "t", "-c", "remote.storage.enable=false"},
		{"config", "set", "topic", "t", "remote.storage.enable=false"},
		{"config", "unset", "topic", "t", "remote.storage.enable"},
	} {
		r := c.startOnPTY(80, args...)
		c.typeAfter(r, "[y/N] ", "n\n")
		if status := <-r.status; status != command.StatusError {
			t.Errorf("%v: status %d", args, status)
		}
		wantText(t, r.screen.String(), "with the only copy of the records at 3 offsets")
	}
	if r := c.startOnPTY(80, "config", "unset", "topic", "t", "remote.storage.enable", "--yes"); <-r.status != command.StatusOK {
		t.Errorf("with --yes: %s", r.screen.String())
	}
}

func TestRealOutputFitsTheTerminal(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.ok("", "topic", "create", strings.Repeat("n", 60), "-c", "cleanup.policy=compact")
	for want, args := range map[string][]string{
		"SIZE":     {"topic", "ls"},
		"compact":  {"topic", "describe", strings.Repeat("n", 60)},
		"Default:": {"config", "explain", "ack.durability"},
	} {
		r := c.startOnPTY(80, args...)
		if status := <-r.status; status != command.StatusOK || !strings.Contains(r.screen.String(), want) {
			t.Errorf("%v: status %d: %s", args, status, r.screen.String())
		}
		for line := range strings.SplitSeq(r.screen.String(), "\r\n") {
			if strings.Contains(line, "  ") && !strings.Contains(line, clitest.EraseLine) && display.TextWidth(line) > 80 {
				t.Errorf("%v: an aligned line has %d columns: %s", args, display.TextWidth(line), line)
			}
		}
	}
}

func TestRealKeysEndTop(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	const ctrlC = "\x03"
	for key, want := range map[string]int{"q": command.StatusOK, ctrlC: command.StatusError} {
		r := c.startOnPTY(80, "top", "-i", "100ms", "-n", "100000")
		c.typeAfter(r, "LAG TIME", key)
		if status := <-r.status; status != want {
			t.Errorf("%q: status %d, want %d", key, status, want)
		}
	}
}
