package main

import (
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

func TestOneAlertAndOneSummaryPerMinute(t *testing.T) {
	d := streamstest.New(t, watch, streamstest.CommitEvery(100))
	start := d.Now()
	streamstest.Input(d, streams.NewTopic("logs", streams.String, streams.String)).Send("api", "Segmentation fault")
	for _, level := range []string{"error", "info", "ERROR", "error", "error"} {
		streamstest.Input(d, logs).Send("api", line{Level: level, At: start.Add(time.Second)})
	}
	d.Commit()
	if got, want := streamstest.Output(d, alerts).Values(), []string{"3 errors in the minute from 2000-01-01T00:00:00Z"}; !slices.Equal(got, want) {
		t.Errorf("alerts are %q, want %q", got, want)
	}

	d.Advance(2 * time.Minute)
	if got, want := streamstest.Output(d, summaries).Values(), []summary{{start, 5, 4}}; !slices.Equal(got, want) {
		t.Errorf("summaries are %v, want %v", got, want)
	}
	if got := d.Stats().DeadLettered; got != 1 {
		t.Errorf("%d dead letters, want 1", got)
	}
}
