package worker

import (
	"errors"
	"fmt"
)

// The kinds of errors of a Worker's operations that are the caller's fault, or may pass.
var (
	ErrNotFound    = errors.New("not found")
	ErrExists      = errors.New("exists")
	ErrInvalid     = errors.New("invalid")
	ErrForbidden   = errors.New("forbidden")
	ErrUnavailable = errors.New("unavailable")
)

// kindError is of a kind, which its message does not repeat.
type kindError struct {
	kind    error
	message string
}

func (e *kindError) Error() string { return e.message }
func (e *kindError) Unwrap() error { return e.kind }

func errorf(kind error, format string, args ...any) error {
	return &kindError{kind, fmt.Sprintf(format, args...)}
}

func errNoConnector(name string) error {
	return errorf(ErrNotFound, "Connector %s not found", name) // clients of Kafka Connect match this text
}
