package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An explainedError has a text of its own for people, and a cause for errors.Is.
type explainedError struct {
	text  string
	cause error
}

func (e *explainedError) Error() string { return e.text }
func (e *explainedError) Unwrap() error { return e.cause }

// explainf returns an error that wraps cause without quoting it.
func explainf(cause error, format string, args ...any) error {
	return &explainedError{fmt.Sprintf(format, args...), cause}
}

// invalidf returns an error for a request that cannot work as it is.
func invalidf(format string, args ...any) error {
	return explainf(kerr.InvalidRequest, format, args...)
}

// Explain is explainf for the packages below this one.
func Explain(cause error, text string) error { return &explainedError{text, cause} }
