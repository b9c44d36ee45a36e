package main

import (
	"errors"
	"fmt"
)

// isolationTarget is the highest cost of a read_committed fetch, relative to a read_uncommitted one.
const isolationTarget = 1.1

// runIsolation prints what the fetches of the load fetch-committed cost at both isolation levels.
func runIsolation(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: bench isolation RUNS.jsonl")
	}
	runs, err := readResults(args[0])
	if err != nil {
		return err
	}
	fmt.Println("| broker CPU per fetch, us | read_committed | read_uncommitted | ratio | target |")
	fmt.Println("| --- | --- | --- | --- | --- |")
	for _, size := range []string{"1048576", "16384"} {
		cost := func(level string) float64 {
			v, _ := median(runs, is("reqs", map[string]string{"isolation": level, "fetch-bytes": size}), perRequest)
			return v
		}
		if a, b := cost("committed"), cost("uncommitted"); a > 0 && b > 0 {
			fmt.Printf("| responses of %s bytes | %.5g | %.5g | %.2f | %s |\n", size, a, b, a/b, targetCell(a/b, isolationTarget))
		}
	}
	return nil
}
