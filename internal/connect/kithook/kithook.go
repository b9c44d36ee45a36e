package kithook

import (
	"sync"
	"testing"
)

// A Wrapper runs the body of a subtest.
type Wrapper func(t *testing.T, body func(*testing.T))

// wrappers has a Wrapper by *testing.T.
var wrappers sync.Map

// Wrap makes Run use wrapper for the direct subtests of t.
func Wrap(t *testing.T, wrapper Wrapper) {
	wrappers.Store(t, wrapper)
	t.Cleanup(func() { wrappers.Delete(t) })
}

// Run is T.Run, with the wrapper of t if it has one.
func Run(t *testing.T, name string, body func(*testing.T)) {
	wrapper, wrapped := wrappers.Load(t)
	if !wrapped {
		t.Run(name, body)
		return
	}
	t.Run(name, func(t *testing.T) { wrapper.(Wrapper)(t, body) })
}
