package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

// scaleTargets are upper bounds of what `bench scale` finds.
var scaleTargets = []struct {
	name, what string
	most       float64
}{
	{"create_s", "all partitions created and have a leader, s", 30},
	{"idle_cpu_percent", "CPU of the busiest idle broker, % of a core", 5},
	{"led_again_s", "all partitions have a leader again after a kill, s", 3},
	{"back_in_sync_s", "restarted broker back in sync, s", 10},
}

// What one partition costs beside others, in raw produce of 64 KiB batches.
const (
	manyCPUMost     = 1.5 // CPU a GB with the most partitions over that with 10
	twelveRateLeast = 0.9 // throughput of 12 partitions over that of one
)

// runScales prints what `bench scale` and `bench reqs` found, with the targets. A missed target is no error.
func runScales(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: bench scales SCALE.json RAW.jsonl")
	}
	found, err := readResults(args[0])
	if err != nil {
		return err
	}
	raw, err := readResults(args[1])
	if err != nil {
		return err
	}
	if len(found) != 1 {
		return fmt.Errorf("%s has %d results, not one", args[0], len(found))
	}
	extra := found[0].Extra
	fmt.Printf("%v topics of %v partitions; an idle broker uses at most %v MiB.\n\n", found[0].Flags["topics"], found[0].Flags["per-topic"], extra["idle_rss_mib"])
	fmt.Println("| figure | measured | target | result |")
	fmt.Println("| --- | --- | --- | --- |")
	row := func(what string, v, target float64, sign string, met bool) {
		fmt.Printf("| %s | %.4g | %s %g | %s |\n", what, v, sign, target, verdict(met))
	}
	for _, b := range scaleTargets {
		v, ok := extra[b.name].(float64)
		row(b.what, v, b.most, "<", ok && v < b.most)
	}
	most := mostPartitions(raw)
	many := ratios(raw, most, "10", brokerCPU)
	row(fmt.Sprintf("CPU per GB at %s partitions, relative to 10", most), middle(many), manyCPUMost, "<=", len(many) > 0 && middle(many) <= manyCPUMost)
	twelve := ratios(raw, "12", "1", rate)
	row("MB/s with 12 partitions, relative to one", middle(twelve), twelveRateLeast, ">=", len(twelve) > 0 && middle(twelve) >= twelveRateLeast)
	fmt.Printf("\nRatios of each round, sorted: CPU %.3g, MB/s %.3g.\n", many, twelve)
	for _, of := range []string{"1", "10", "12", most} {
		cpu, _ := median(raw, into(of), brokerCPU)
		mbs, _ := median(raw, into(of), rate)
		fmt.Printf("%s partitions: %.4g CPU-s/GB, %.4g MB/s (medians).\n", of, cpu, mbs)
	}
	return nil
}

// ratios returns, smallest first, what each round found with some partitions over what it found with others. The machine may take minutes
// in which every load costs several times as much: what one round measures is seconds apart, all of it is not.
func ratios(raw []measure.Result, partitions, over string, of func(*measure.Result) float64) []float64 {
	var above, below []float64
	for i := range raw {
		if into(partitions)(&raw[i]) {
			above = append(above, of(&raw[i]))
		}
		if into(over)(&raw[i]) {
			below = append(below, of(&raw[i]))
		}
	}
	var all []float64
	for i := range min(len(above), len(below)) {
		all = append(all, above[i]/below[i])
	}
	slices.Sort(all)
	return all
}

// middle returns the median of what is sorted, 0 of nothing.
func middle(sorted []float64) float64 {
	n := len(sorted)
	if n == 0 {
		return 0
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

func rate(r *measure.Result) float64 { return r.MBs }

func into(partitions string) func(*measure.Result) bool {
	return is("reqs", map[string]string{"partitions": partitions})
}

// mostPartitions returns the largest number of partitions of any result, as its flag says it.
func mostPartitions(raw []measure.Result) (most string) {
	n := 0
	for i := range raw {
		var v int
		if _, err := fmt.Sscan(raw[i].Flags["partitions"], &v); err == nil && v > n {
			n, most = v, raw[i].Flags["partitions"]
		}
	}
	return most
}
