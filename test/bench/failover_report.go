package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// A stallTarget is how long partitions whose leader is lost should be without an acknowledged write, in milliseconds; 0: no target.
type stallTarget struct {
	fault, what string
	p50, p99    float64
}

var stallTargets = []stallTarget{
	{"kill", "kill -9 of a leader", 1000, 2000},
	{"controller", "kill -9 of the active controller", 2000, 4000},
	{"stop", "SIGSTOP of a leader", 5000, 0},
}

// runStalls prints what `bench failover` found as a table, with the targets. A missed target is no error,
// but a partition that did not come back is.
func runStalls(args []string) error {
	if len(args) < 1 || len(args) > 2 {
		return errors.New("usage: bench stalls OURS.json [THEIRS.json]")
	}
	var results []map[string]stalls
	for _, name := range args {
		r, err := readStalls(name)
		if err != nil {
			return err
		}
		results = append(results, r)
	}
	fmt.Println("| fault | cluster | times | partitions | median | p99 | max | target |")
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- | --- |")
	var errs []error
	for _, b := range stallTargets {
		for i, r := range results {
			s := r[b.fault]
			if i > 0 {
				s.row(b.what, "Apache Kafka", "")
				continue
			}
			if s.Never > 0 {
				errs = append(errs, fmt.Errorf("%s: %d partitions were not back within %v", b.what, s.Never, patience))
			}
			s.row(b.what, "Moldau", b.String()+": "+verdict(b.met(&s)))
		}
	}
	return errors.Join(errs...)
}

func readStalls(name string) (map[string]stalls, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var r struct {
		Extra map[string]stalls `json:"extra"`
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return r.Extra, nil
}

// met tells whether every partition came back, and soon enough.
func (b *stallTarget) met(s *stalls) bool {
	return len(s.Partition) > 0 && s.Never == 0 && s.P50 < b.p50 && (b.p99 == 0 || s.P99 < b.p99)
}

func (b *stallTarget) String() string {
	if b.p99 == 0 {
		return fmt.Sprintf("median < %g", b.p50)
	}
	return fmt.Sprintf("median < %g, p99 < %g", b.p50, b.p99)
}

func (s *stalls) row(what, cluster, verdict string) {
	partitions := fmt.Sprint(len(s.Partition))
	if s.Never > 0 {
		partitions += fmt.Sprintf(" (%d more were not back within %v)", s.Never, patience)
	}
	fmt.Printf("| %s | %s | %d | %s | %.0f ms | %.0f ms | %.0f ms | %s |\n", what, cluster, s.Times, partitions, s.P50, s.P99, s.Max, verdict)
}
