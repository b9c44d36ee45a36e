package httpsink

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/synctest"
)

func TestRetryAfter(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	at := func(d time.Duration) string { return now.Add(d).Format(http.TimeFormat) }
	for _, c := range []struct {
		value, date string
		want        time.Duration
	}{
		{"", "", 0}, {"soon", "", 0}, {"-5", "", 0},
		{"120", "", 2 * time.Minute},
		{"99999999999999999999", "", time.Hour},
		{at(time.Minute), "", time.Minute},
		{at(-time.Minute), "", 0},
		{at(48 * time.Hour), "", time.Hour},
		{at(-time.Minute), at(-3 * time.Minute), 2 * time.Minute}, // the server's clock is behind
	} {
		if got := retryAfter(http.Header{"Retry-After": {c.value}, "Date": {c.date}}, now); got != c.want {
			t.Errorf("Retry-After %q with Date %q: got %v, want %v", c.value, c.date, got, c.want)
		}
	}
}

func TestBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, down := NewBackoff(connect.Config{"max.retries": "3", "retry.backoff.ms": "100"}), errors.New("down")
		pause := func(retryAfter, least, most time.Duration) {
			t.Helper()
			start := time.Now()
			if err := errors.Join(b.Failed(down, retryAfter), b.Wait(t.Context())); err != nil {
				t.Fatal(err)
			}
			if got := time.Since(start); got < least || got > most {
				t.Fatalf("paused for %v, want %v to %v", got, least, most)
			}
		}
		pause(0, 75*time.Millisecond, 100*time.Millisecond)
		pause(0, 150*time.Millisecond, 200*time.Millisecond)
		pause(2*time.Second, 2*time.Second, 2*time.Second)
		if err := b.Failed(down, 0); !connect.IsRetriable(err) {
			t.Fatalf("after max.retries: %v", err)
		}
		b.Progressed()
		pause(0, 75*time.Millisecond, 100*time.Millisecond)

		start := time.Now()
		if !connect.IsRetriable(b.Failed(down, time.Minute)) || !connect.IsRetriable(b.Wait(t.Context())) || time.Since(start) > 0 {
			t.Fatal("a long wait was not left to the worker")
		}
		time.Sleep(55 * time.Second)
		if err := b.Wait(t.Context()); err != nil || time.Since(start) != time.Minute {
			t.Fatalf("the next request is due after %v: %v", time.Since(start), err)
		}
	})
}
