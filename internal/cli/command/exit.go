package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The exit statuses.
const (
	StatusOK         = 0
	StatusError      = 1
	StatusUsage      = 2
	StatusIncomplete = 3   // a comparison or an export could not cover everything
	StatusDiffers    = 4   // diff found a difference
	StatusPipe       = 141 // what a shell reports for a process that SIGPIPE ended
)

// ExitStatus returns the exit status of a command that returned err, and the message to print, if
// any. ctx is the context that the command ran with.
func ExitStatus(ctx context.Context, cmd *cobra.Command, err error) (status int, message string) {
	_, failed := errors.AsType[*runError](err)
	usage, _ := errors.AsType[*UsageError](err)
	switch {
	case errors.Is(context.Cause(ctx), errPipeClosed):
		if errors.Is(err, errPipeClosed) { // err may join it with other errors
			return StatusPipe, err.Error()
		}
		return StatusPipe, errPipeClosed.Error()
	case err == nil:
		return StatusOK, ""
	case errors.Is(err, ErrSilent):
		return StatusError, ""
	case errors.Is(err, ErrDiffers):
		return StatusDiffers, ""
	case errors.Is(err, ErrIncomplete):
		return StatusIncomplete, err.Error()
	case failed && ctx.Err() != nil:
		message = strings.ReplaceAll(err.Error(), context.Canceled.Error(), ErrInterrupted.Error())
		if strings.HasSuffix(message, ErrInterrupted.Error()) {
			message += "; check how far it got before you run it again"
		}
		return StatusError, message
	case failed:
		return StatusError, adviseOnRights(err)
	case usage != nil && usage.advised:
		return StatusUsage, err.Error()
	}
	return StatusUsage, fmt.Sprintf("%v\nTry '%s --help'.", err, cmd.CommandPath())
}

// adviseOnRights adds the next step to the message of a command that was denied something. Many
// commands keep only the text of a broker's error, so that is searched too.
func adviseOnRights(err error) string {
	message := err.Error()
	for _, denial := range []struct {
		code     *kerr.Error
		resource string
	}{
		{kerr.TopicAuthorizationFailed, "topic"}, {kerr.GroupAuthorizationFailed, "group"},
		{kerr.TransactionalIDAuthorizationFailed, "transactional ID"}, {kerr.ClusterAuthorizationFailed, "cluster"},
	} {
		if errors.Is(err, denial.code) || strings.Contains(message, denial.code.Message) {
			return fmt.Sprintf("%s\nThis user lacks a right on the %s. An administrator can check with moldau acl why, and add it with moldau acl grant.", message, denial.resource)
		}
	}
	return message
}

// A runError is a failure of a command that was invoked correctly. Every other error is a usage
// error: either cobra rejected the command line, or the command returned a UsageError.
type runError struct{ err error }

func (e *runError) Error() string { return e.err.Error() }
func (e *runError) Unwrap() error { return e.err }

// A UsageError is a mistake in flags or arguments that cobra cannot detect. The exit status is 2.
type UsageError struct {
	text    string
	advised bool // text ends with the next step
}

func (e *UsageError) Error() string { return e.text }

// Usagef returns a usage error. Its message is followed by a line that points to --help.
func Usagef(format string, args ...any) error {
	return &UsageError{text: fmt.Sprintf(format, args...)}
}

// Advisedf returns a usage error whose message names the next step, so no second line is added.
func Advisedf(format string, args ...any) error {
	return &UsageError{text: fmt.Sprintf(format, args...), advised: true}
}

// ErrSilent exits with status 1 and no message, for a command that has already reported the
// problem.
var ErrSilent = errors.New("already reported")

// ErrIncomplete exits with status 3: a comparison found no difference, but could not cover
// everything.
var ErrIncomplete = errors.New("could not be compared in full")

// ErrDiffers exits with status 4 and no message: diff has printed a difference.
var ErrDiffers = errors.New("the cluster differs from the files")

// ErrInterrupted reports that a command was interrupted before it had finished its work.
var ErrInterrupted = errors.New("interrupted before completion")

// Run adapts f to cobra.Command.RunE. An error of f exits with status 1, unless it is a UsageError.
func Run(f func(cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		err := f(cmd, args)
		var usage *UsageError
		if err == nil || errors.As(err, &usage) {
			return err
		}
		return &runError{err}
	}
}

// SettingsError formats the error of an invalid configuration, with each problem on its own line.
func SettingsError(err error) error {
	if lines := err.Error(); strings.Contains(lines, "\n") {
		return fmt.Errorf("the configuration has several problems:\n  %s", strings.ReplaceAll(lines, "\n", "\n  "))
	}
	return err
}
