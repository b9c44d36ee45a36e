package command

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// PromptSecret reads a line from a terminal without echoing it. On Ctrl-C it restores the terminal
// and returns ErrInterrupted; the read then remains blocked until the process exits.
func (e *Env) PromptSecret(terminal *os.File, prompt string) (string, error) {
	fd := int(terminal.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	defer signal.Stop(interrupted)
	fmt.Fprint(e.Stderr, prompt)
	defer fmt.Fprintln(e.Stderr)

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
		_ = term.Restore(fd, state) // fails only if the terminal is gone
		return "", ErrInterrupted
	}
}

const passwordBytesMax = 4096

// NewPassword generates a password, asks for one twice at a terminal, or reads standard input.
func (e *Env) NewPassword(generate bool) (string, error) {
	if generate {
		return rand.Text(), nil
	}
	f, ok := e.Stdin.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return ReadNewPassword(e.Stdin)
	}
	password, err := e.PromptSecret(f, "New password: ")
	if err != nil {
		return "", err
	}
	if err := checkPassword(password); err != nil {
		return "", err
	}
	again, err := e.PromptSecret(f, "Repeat it: ")
	if err == nil && again != password {
		err = errors.New("the passwords differ, so nothing was changed; try again")
	}
	return password, err
}

// ReadNewPassword reads a password of one line, ignoring the byte order mark and line ends that an
// editor or a shell may have added.
func ReadNewPassword(in io.Reader) (string, error) {
	text, err := io.ReadAll(io.LimitReader(in, 2*passwordBytesMax))
	if err != nil {
		return "", fmt.Errorf("cannot read the password from standard input: %w", err)
	}
	password := strings.TrimLeft(string(text), "\ufeff\r\n")
	if line, rest, _ := strings.Cut(password, "\n"); strings.TrimSpace(rest) == "" {
		password = strings.TrimSuffix(line, "\r")
	}
	return password, checkPassword(password)
}

func checkPassword(password string) error {
	switch {
	case password == "":
		return errors.New("the password is empty; type one, pipe one to standard input, or use --generate")
	case len(password) > passwordBytesMax:
		return fmt.Errorf("the password is longer than %d bytes; give a shorter one", passwordBytesMax)
	case !utf8.ValidString(password) || strings.ContainsFunc(password, unicode.IsControl):
		return errors.New("the password must be one line of UTF-8 text without control characters")
	case password != strings.TrimSpace(password):
		return errors.New("the password begins or ends with a space, which many clients' settings would lose; remove it")
	}
	return nil
}
