//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type bench struct {
	brokers, dir string
	client       *kgo.Client
	sides        []side
}

func main() {
	run := runBench
	if len(os.Args) > 1 && os.Args[1] == "worker" {
		run = func() error { return work(os.Args[2:]) }
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func runBench() error {
	b := &bench{}
	flag.StringVar(&b.brokers, "brokers", "127.0.0.1:9092", "the address of an empty broker")
	flag.StringVar(&b.dir, "dir", "", "the directory for the workers' state")
	kafka := flag.String("kafka", "test/harness/kafka/kafka.sh", "the script that runs Java classes")
	names := flag.String("workloads", "", "the workloads to run, separated by spaces; all if empty")
	sides := flag.String("sides", "go java", "the libraries to run")
	flag.Parse()
	for _, s := range []side{{"go", []string{os.Args[0], "worker"}}, {"java", []string{*kafka, "java", "Worker"}}} {
		if slices.Contains(strings.Fields(*sides), s.name) {
			b.sides = append(b.sides, s)
		}
	}
	selected, err := selectWorkloads(strings.Fields(*names))
	if err != nil {
		return err
	}
	b.client, err = kgo.NewClient(kgo.SeedBrokers(b.brokers), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer b.client.Close()
	for _, w := range selected {
		if err := b.compare(w); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	return nil
}

func selectWorkloads(names []string) ([]workload, error) {
	if len(names) == 0 {
		return workloads, nil
	}
	var selected []workload
	for _, name := range names {
		i := slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown workload %q; workloads.go lists them", name)
		}
		selected = append(selected, workloads[i])
	}
	return selected, nil
}

// compare runs a workload on each side and prints the results. A missed target is not an error.
func (b *bench) compare(w workload) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()
	start := time.Now().Add(-2 * time.Hour) // brokers reject timestamps far in the future
	for _, in := range w.inputs {
		if err := in.write(ctx, b.client, start); err != nil {
			return err
		}
	}
	var rates []float64
	for _, s := range b.sides {
		r, err := b.measure(ctx, w, s)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if w.resume {
			fmt.Printf("%-13s %-5s first record after %.1f s and %.1f CPU s\n", w.name, s.name, r.wall.Seconds(), r.cpu.Seconds())
			continue
		}
		rate := float64(r.records) / r.cpu.Seconds()
		rates = append(rates, rate)
		fmt.Printf("%-13s %-5s %8.0f records per CPU s (%.1f CPU s in %.1f s), peak RSS %d MiB, %d outputs\n",
			w.name, s.name, rate, r.cpu.Seconds(), r.wall.Seconds(), r.peakRSS>>20, r.outputs)
	}
	if len(rates) == 2 {
		fmt.Printf("%-13s ratio %.2f%s\n", w.name, rates[0]/rates[1], verdict(rates[0]/rates[1], w.target))
	}
	return nil
}

func verdict(ratio, target float64) string {
	switch {
	case target == 0:
		return ""
	case ratio < target:
		return fmt.Sprintf(", misses the target of %g", target)
	}
	return fmt.Sprintf(", meets the target of %g", target)
}
