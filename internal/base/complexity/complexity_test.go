package complexity

import (
	"testing"
	"time"
)

// spin uses the CPU for d, however fast the machine is.
func spin(d time.Duration) {
	for end := cpuTime() + d; cpuTime() < end; {
	}
}

func TestWaitingIsNoWork(t *testing.T) {
	err := Linear(pieces, func(n int) func() {
		return func() { time.Sleep(time.Duration(n*n) * 15 * time.Microsecond) }
	})
	if err != nil {
		t.Error(err)
	}
}

func TestQuadraticWorkIsFound(t *testing.T) {
	err := Linear(pieces, func(n int) func() {
		return func() { spin(time.Duration(n*n-1) * 20 * time.Microsecond) }
	})
	if err == nil {
		t.Error("quadratic work passed as linear")
	}
}
