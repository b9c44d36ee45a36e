package cli

import (
	"fmt"
	"os"
	"os/signal"

	"golang.org/x/term"
)

// promptSecret reads a line from a terminal without echoing it. Ctrl-C ends it with the terminal
// restored; the read then stays behind until the process exits.
func (p *Program) promptSecret(terminal *os.File, prompt string) (string, error) {
	fd := int(terminal.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	defer signal.Stop(interrupted)
	fmt.Fprint(p.Stderr, prompt)
	defer fmt.Fprintln(p.Stderr)

	var line []byte
	read := make(chan error, 1)
	go func() {
		var err error
		line, err = term.ReadPassword(fd)
		read <- err
	}()
	select {
	case err := <-read:
		return string(line), err
	case <-interrupted:
		_ = term.Restore(fd, state) // nothing else can be done about a terminal that has gone
		return "", errInterrupted
	}
}
