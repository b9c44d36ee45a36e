// Package wait polls for conditions in tests.
//
// It imports only the standard library, so that any package's tests can use it without adding to
// the go.sum of that package's users. Inside a synctest bubble it waits in virtual time.
package wait

import (
	"errors"
	"fmt"
	"time"
)

const (
	// timeout only makes a broken test end. It is long enough for an overloaded machine, so no test
	// can use it to assert that something is fast.
	timeout = 3 * time.Minute

	// The pause after a check grows with the time that the check took. Cheap checks thus see brief
	// states, and expensive ones leave the CPU to the code under test.
	minPause    = 5 * time.Millisecond
	maxPause    = 100 * time.Millisecond
	pauseFactor = 4
)

// T is the part of testing.TB that this package uses.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// For calls check until it returns nil. After the timeout, the test fails with what it was waiting
// for and the last error. All calls are made on the caller's goroutine.
func For(t T, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for {
		began := time.Now()
		err := check()
		if err == nil {
			return
		}
		if began.After(deadline) {
			t.Fatalf("timed out after %v waiting for %q: %v", timeout, what, err)
			return
		}
		time.Sleep(min(max(pauseFactor*time.Since(began), minPause), maxPause))
	}
}

// NoError is For with a check whose error needs no further description.
func NoError(t T, check func() error) {
	t.Helper()
	For(t, "a check to pass", check)
}

var errNotMet = errors.New("the condition is not met")

// Until calls done until it returns true.
func Until(t T, what string, done func() bool) {
	t.Helper()
	For(t, what, func() error {
		if !done() {
			return errNotMet
		}
		return nil
	})
}

// UntilState calls observe until it returns true. A failure includes the last state that it returned.
func UntilState(t T, what string, observe func() (done bool, state any)) {
	t.Helper()
	For(t, what, func() error {
		done, state := observe()
		if !done {
			return fmt.Errorf("the last state is %+v", state)
		}
		return nil
	})
}
