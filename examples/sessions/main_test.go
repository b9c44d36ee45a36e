package main

import (
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/streams/streamstest"
)

func TestVisits(t *testing.T) {
	d := streamstest.New(t, summarize)
	in, out := streamstest.Input(d, clicks), streamstest.Output(d, visits)
	start := d.Now()
	for _, minute := range []time.Duration{0, 10, 5, 60} {
		in.Send("ann", click{Page: "/", At: start.Add(minute * time.Minute)})
	}
	if got, want := out.Values(), []visit{{start, 600, 3}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	// No further click comes, so the wall clock ends the second visit.
	d.Advance(time.Hour)
	if got, want := out.Values(), []visit{{start.Add(time.Hour), 0, 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
