package monitorcmd

import (
	"context"
	"errors"
	"os"

	"golang.org/x/term"

	"github.com/moldau/moldau/internal/cli/command"
)

// errQuit is the cause with which the key q cancels top.
var errQuit = errors.New("quit")

// cancelOnKey puts the terminal of an interactive program into raw mode until restore is called, and
// cancels on q and on Ctrl-C, which raises no signal in that mode.
func cancelOnKey(env *command.Env, cancel context.CancelCauseFunc) (restore func(), err error) {
	in := env.Stdin.(*os.File)
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, err
	}
	go func() { // a read from a terminal cannot be cancelled
		const ctrlC = 3
		key := make([]byte, 1)
		for {
			switch _, err := in.Read(key); {
			case err != nil:
				return
			case key[0] == 'q' || key[0] == 'Q':
				cancel(errQuit)
				return
			case key[0] == ctrlC:
				cancel(command.ErrInterrupted)
				return
			}
		}
	}()
	return func() { _ = term.Restore(int(in.Fd()), state) }, nil // nothing can be done about a terminal that has gone
}
