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
	StatusIncomplete = 3   // of connect verify
	StatusPipe       = 141 // what a shell reports for a process that SIGPIPE ended
)

// ExitStatus returns the exit status of a command that returned err, and what is left to say.
func ExitStatus(ctx context.Context, cmd *cobra.Command, err error) (status int, message string) {
	_, failed := errors.AsType[*runError](err)
	usage, _ := errors.AsType[*UsageError](err)
	switch {
	case errors.Is(context.Cause(ctx), errPipeClosed):
		if errors.Is(err, errPipeClosed) { // perhaps among others
			return StatusPipe, err.Error()
		}
		return StatusPipe, errPipeClosed.Error()
	case err == nil:
		return StatusOK, ""
	case errors.Is(err, ErrSilent):
		return StatusError, ""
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

// runError is an error of a command that was typed right. Every other error is one of
// usage: what cobra refuses, and what commands return as UsageError.
type runError struct{ err error }

func (e *runError) Error() string { return e.err.Error() }
func (e *runError) Unwrap() error { return e.err }

// UsageError is something wrong with flags or arguments that cobra cannot see.
type UsageError struct {
	text    string
	advised bool // text ends with the next step
}

func (e *UsageError) Error() string { return e.text }

func Usagef(format string, args ...any) error {
	return &UsageError{text: fmt.Sprintf(format, args...)}
}

// Advisedf returns a usage error that names the next step itself, so that it stays one line.
func Advisedf(format string, args ...any) error {
	return &UsageError{text: fmt.Sprintf(format, args...), advised: true}
}

// ErrSilent ends a command with status 1 after it has said itself what is wrong.
var ErrSilent = errors.New("already reported")

// ErrIncomplete ends a comparison that has found no difference in what it could compare.
var ErrIncomplete = errors.New("could not be compared in full")

// ErrInterrupted ends a command that was told to stop before it had done all of its work.
var ErrInterrupted = errors.New("interrupted before completion")

// Run makes a cobra function of f whose errors are not errors of usage.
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

// SettingsError puts every problem on a line of its own.
func SettingsError(err error) error {
	if lines := err.Error(); strings.Contains(lines, "\n") {
		return fmt.Errorf("the configuration has several problems:\n  %s", strings.ReplaceAll(lines, "\n", "\n  "))
	}
	return err
}
