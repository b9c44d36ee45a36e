package recordcmd

import (
	"context"
	"errors"
	"io"
	"math"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/cli/display"
)

func TestHistogram(t *testing.T) {
	var h histogram
	for ms := range 1000 {
		h.add(time.Duration(ms+1) * time.Millisecond)
	}
	got := h.summary()
	for i, pair := range [][2]float64{{got.Mean, 500.5}, {got.P50, 500}, {got.P99, 990}, {got.P999, 999}, {got.Max, 1000}} {
		if pair[0] < pair[1] || pair[0] > math.Min(pair[1]*bucketRatio, 1000) {
			t.Errorf("field %d of %+v: want %v", i, got, pair[1])
		}
	}
}

// A producer that stalls still owes the records that were due meanwhile.
func TestPerfRateKeepsItsSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flags, began := perfProduceFlags{loadFlags: loadFlags{duration: time.Second, size: 1}, rate: 10}, time.Now()
		next := flags.source(context.Background(), flags.values(), began, new(display.ProgressBar))
		for i := range 10 {
			r, _, err := next()
			if want := time.Duration(i) * 100 * time.Millisecond; err != nil || r.Context.(*dueContext).due.Sub(began).Round(time.Microsecond) != want || time.Since(began) < want-time.Microsecond {
				t.Fatalf("record %d at %v: %+v, %v", i, time.Since(began), r, err)
			}
			if i == 2 {
				time.Sleep(500 * time.Millisecond)
			}
		}
		if _, _, err := next(); !errors.Is(err, io.EOF) {
			t.Errorf("after the duration: %v", err)
		}
	})
}
