package main

import (
	"errors"
	"fmt"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

// A JVM is warm once a run of a load meets both conditions. Cost alone is not enough: two noisy
// runs can agree while the compiler is still far from done.
const (
	warmMaxGain     = 0.10 // how much cheaper the run may be than the cheapest earlier one
	warmMaxJITShare = 0.05 // how much of the broker's CPU the JIT compiler may use
)

// runWarm reads the results of repeated runs of one load and fails unless the cost has settled.
func runWarm(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: bench warm RUNS.jsonl")
	}
	runs, err := readResults(args[0])
	if err != nil {
		return err
	}
	return checkWarm(runs)
}

func checkWarm(runs []measure.Result) error {
	if len(runs) < 2 {
		return errors.New("fewer than two runs")
	}
	last := &runs[len(runs)-1]
	if last.Broker == nil {
		return errors.New("the results have no broker CPU; run the load with -pid")
	}
	if share := jitShare(last); share > warmMaxJITShare {
		return fmt.Errorf("the JIT compiler still uses %.0f %% of the broker's CPU", 100*share)
	}
	cheapest := cost(&runs[0])
	for i := range len(runs) - 1 {
		cheapest = min(cheapest, cost(&runs[i]))
	}
	if now := cost(last); now < (1-warmMaxGain)*cheapest {
		return fmt.Errorf("the cost still falls, by %.0f %% in the last run", 100*(1-now/cheapest))
	}
	return nil
}

// cost is the broker's CPU per unit of work or, for a load of fixed size without one, its total.
func cost(r *measure.Result) float64 {
	if perUnit := brokerCPU(r); perUnit > 0 || r.Broker == nil {
		return perUnit
	}
	return r.Broker.CPU
}

// jitShare is the fraction of the broker's CPU that its JIT compiler used.
func jitShare(r *measure.Result) float64 {
	if r.Broker == nil || r.Broker.CPU == 0 {
		return 0
	}
	return r.Broker.JIT / r.Broker.CPU
}
