//go:build race

package synctest

import (
	"runtime"
	"sync"
)

var bubbles struct {
	mu         sync.Mutex
	open       int
	processors int // as they were before the first of the open ones
}

// enter leaves Go one processor, and so no two threads that run timers, until
// the last open bubble is left.
func enter() (leave func()) {
	bubbles.mu.Lock()
	defer bubbles.mu.Unlock()
	if bubbles.open++; bubbles.open == 1 {
		bubbles.processors = runtime.GOMAXPROCS(1)
	}
	return func() {
		bubbles.mu.Lock()
		defer bubbles.mu.Unlock()
		if bubbles.open--; bubbles.open == 0 {
			runtime.GOMAXPROCS(bubbles.processors)
		}
	}
}
