package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"slices"
	"time"

	"github.com/moldau/moldau/test/bench/internal/measure"
	"github.com/moldau/moldau/test/bench/internal/sustained"
)

const sampleEvery = 100 * time.Millisecond

// sample collects the timeline until ctx ends. It stays in memory, because the disk may stall.
func (s *sustain) sample(ctx context.Context, diskStatFile string) []sustained.Sample {
	var samples []sustained.Sample
	ticks := time.Tick(sampleEvery)
	before := measure.ReadKernel(diskStatFile)
	for ctx.Err() == nil {
		select {
		case <-ticks:
		case <-ctx.Done():
		}
		now := s.now()
		var due int64
		for _, p := range s.producers {
			due += p.schedule.dueBefore(min(now, s.end()))
		}
		sample := s.ledger.Cut(due)
		sample.UnixMilli = s.start.Add(now).UnixMilli()
		sample.Measured = now >= s.leadIn && now <= s.end()
		kernel := measure.ReadKernel(diskStatFile)
		sample.Kernel = kernel.Since(before)
		before = kernel
		samples = append(samples, sample)
	}
	return samples
}

// judge completes the step's result and writes its timeline.
func (s *sustain) judge(samples []sustained.Sample) error {
	var lines bytes.Buffer
	for _, sample := range samples {
		if err := json.NewEncoder(&lines).Encode(sample); err != nil {
			return err
		}
	}
	for _, p := range s.producers {
		s.step.Unsent += max(0, p.schedule.dueBefore(s.end())-p.sent)
	}
	s.ledger.Close(&s.step)
	s.step.Judge(slices.DeleteFunc(samples, func(sample sustained.Sample) bool { return !sample.Measured }))
	return os.WriteFile(s.timeline, lines.Bytes(), 0o644)
}
