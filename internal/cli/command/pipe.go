package command

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"syscall"
)

// errPipeClosed is the cause with which a command is cancelled if the reader of its output exits.
var errPipeClosed = errors.New("the reader of standard output exited before the end; if that was not intended, check the next command of the pipe")

// WatchPipe returns a writer that calls closed if out is a pipe whose reader has exited. Without
// it, SIGPIPE would kill the process before the command has left its group or reported what it
// wrote.
func WatchPipe(out io.Writer, closed func(error)) io.Writer {
	f, ok := out.(*os.File)
	if !ok {
		return out
	}
	if info, err := f.Stat(); err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0 {
		return out
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	return &pipeWriter{f, closed}
}

type pipeWriter struct {
	pipe   *os.File
	closed func(error)
}

func (w *pipeWriter) Write(p []byte) (int, error) {
	n, err := w.pipe.Write(p)
	// A broker ignores the signal, and treats the error like any other.
	if errors.Is(err, syscall.EPIPE) && !signal.Ignored(syscall.SIGPIPE) {
		err = errPipeClosed
		w.closed(err)
	}
	return n, err
}

// IgnoreClosedPipes keeps a server running after the reader of its output has exited. By default,
// Go kills a process that writes to a broken pipe on standard output or standard error.
func IgnoreClosedPipes() { signal.Ignore(syscall.SIGPIPE) }
