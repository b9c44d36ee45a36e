package synctest

import (
	"testing"
	"testing/synctest"
)

// Test runs f in a bubble, as testing/synctest has it.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	defer enter()()
	synctest.Test(t, f)
}

// Wait returns once every other goroutine of the bubble is durably blocked.
func Wait() { synctest.Wait() }
