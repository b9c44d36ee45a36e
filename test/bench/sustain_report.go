package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/moldau/moldau/test/bench/internal/sustained"
)

// runCurves reports the results of the sustain command on standard input.
func runCurves(args []string) error {
	flags := flag.NewFlagSet("curves", flag.ExitOnError)
	disk := flags.Float64("disk", 0, "the MB/s that the disk gives dd")
	svg := flags.String("svg", "sustained.svg", "where to write the chart")
	highest := flags.Bool("highest", false, "only print the highest sustained MB/s")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var steps []sustained.Step
	for lines := json.NewDecoder(os.Stdin); lines.More(); {
		var s sustained.Step
		if err := lines.Decode(&s); err != nil {
			return fmt.Errorf("result %d: %w", len(steps)+1, err)
		}
		if s.Replicas < 1 {
			return fmt.Errorf("result %d is not from bench sustain", len(steps)+1)
		}
		steps = append(steps, s)
	}
	if *highest {
		fmt.Println(sustained.Highest(steps))
		return nil
	}
	if *disk <= 0 {
		return errors.New("-disk must be above 0")
	}
	fmt.Print(sustained.Report(steps, *disk))
	return os.WriteFile(*svg, []byte(sustained.Chart(steps, *disk)), 0o644)
}
