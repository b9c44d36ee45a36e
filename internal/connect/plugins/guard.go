package plugins

import (
	"fmt"
	"runtime/debug"
)

// A PanicError is a panic in a plugin.
type PanicError struct {
	Value any
	Stack []byte
}

func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v\n\n%s", e.Value, e.Stack) }

// Guard calls f, which runs a plugin's code, and returns a panic as a *PanicError.
func Guard(f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &PanicError{value, debug.Stack()}
		}
	}()
	return f()
}
