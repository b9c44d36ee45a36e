package main

import (
	"testing"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

func TestCheckWarm(t *testing.T) {
	for _, tc := range []struct {
		name  string
		costs []float64
		jit   float64 // share of the CPU in every run
		warm  bool
	}{
		{"one run", []float64{2}, 0, false},
		{"cost still falls", []float64{6, 3, 2}, 0, false},
		{"cost is level", []float64{6, 2, 1.9}, 0.04, true},
		{"cost is level but the compiler is busy", []float64{6, 6}, 0.3, false},
		{"recovery from a noisy run is no gain", []float64{2, 4, 2}, 0, true},
	} {
		var runs []measure.Result
		for _, c := range tc.costs {
			runs = append(runs, measure.Result{Broker: &measure.Use{CPU: 2, JIT: 2 * tc.jit, CPUGB: c}})
		}
		if err := checkWarm(runs); (err == nil) != tc.warm {
			t.Errorf("%s: got %v, want warm=%v", tc.name, err, tc.warm)
		}
	}
}
