package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// logged runs do with a Log, closes that, and returns what it has written in the JSON format.
func logged(t *testing.T, do func(*Log)) []Event {
	t.Helper()
	var out bytes.Buffer
	l := New(slog.New(slog.NewJSONHandler(&out, nil)), 7)
	do(l)
	l.Close()
	var events []Event
	for line := range strings.Lines(out.String()) {
		var entry struct{ Event Event }
		if err := json.Unmarshal([]byte(line), &entry); err != nil {
			t.Fatal(err)
		}
		events = append(events, entry.Event)
	}
	return events
}

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }

func failedLogin(name string, from int) Event {
	return Event{Type: Authentication, Outcome: Failed, Principal: name, Address: address(from)}
}

var topicCreated = Event{Type: Change, Outcome: Succeeded, Resource: "topic:t"}

func TestRepeatsBecomeOneCountEachWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := logged(t, func(l *Log) {
			for range 2 {
				for range 100 {
					l.Record(failedLogin("eve", 1))
				}
				time.Sleep(window + time.Second)
			}
		})
		if len(events) != 4 {
			t.Fatalf("got %d events, want 4", len(events))
		}
		for i, e := range events {
			if want := int64(i % 2 * 99); e.Repeats != want || e.Principal != "eve" || e.Node != 7 || e.Time.IsZero() {
				t.Errorf("event %d is %s, want %d repeats", i, e.JSON(), want)
			}
		}
	})
}

func TestFloodIsBoundedAndCounted(t *testing.T) {
	const flood = 30_000
	for _, c := range []struct{ addresses, linesMax int }{
		{1, sourceRejectionsMax + 1},
		{400, rejectionsMax + 400},
		{flood, sourcesMax + 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			events := logged(t, func(l *Log) {
				for i := range flood {
					l.Record(failedLogin(strconv.Itoa(i), i%c.addresses))
				}
			})
			var attempts int64
			for _, e := range events {
				attempts += max(1, e.Repeats)
			}
			if len(events) > c.linesMax || attempts != flood {
				t.Errorf("%d addresses: %d lines stand for %d attempts, want at most %d for %d", c.addresses, len(events), attempts, c.linesMax, flood)
			}
		})
	}
}

func TestFloodHidesNeitherOthersNorChanges(t *testing.T) {
	events := logged(t, func(l *Log) {
		for i := range 5000 {
			l.Record(failedLogin(strconv.Itoa(i), i%100))
		}
		l.Record(failedLogin("bob", 101))
		l.Record(topicCreated)
		l.Record(topicCreated)
	})
	var bob, changes int
	for _, e := range events {
		if e.Principal == "bob" {
			bob++
		} else if e.Type == Change {
			changes++
		}
	}
	if bob != 1 || changes != 2 {
		t.Errorf("got %d events of bob and %d changes, want 1 and 2", bob, changes)
	}
}

func TestStuckOutputDropsAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(slog.New(slog.DiscardHandler), 1)
		stop := l.CopyTo(func(ctx context.Context, _ []Event) error { <-ctx.Done(); return ctx.Err() })
		for range queuedMax + 5 {
			l.Record(topicCreated)
			synctest.Wait()
		}
		l.Record(failedLogin("eve", 1)) // has a place of its own
		if lines, copies := l.Dropped(); lines != 0 || copies != 5 {
			t.Errorf("dropped %d lines and %d copies, want 0 and 5", lines, copies)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		stop(ctx)
		l.Close()
		if _, copies := l.Dropped(); copies != queuedMax+6 {
			t.Errorf("dropped %d copies in the end, want all %d", copies, queuedMax+6)
		}
	})
}

func TestTextFormatHasBoundedJSONOnOneLine(t *testing.T) {
	var out bytes.Buffer
	l := New(slog.New(slog.NewTextHandler(&out, nil)), 1)
	l.Record(failedLogin("a\"\n\x1b\xff\U000e0001"+strings.Repeat("é", 1<<20), 1))
	l.Close()
	_, quoted, _ := strings.Cut(out.String(), " event=")
	var text string
	var e Event
	if json.Unmarshal([]byte(quoted), &text) != nil || json.Unmarshal([]byte(text), &e) != nil || strings.Count(out.String(), "\n") != 1 {
		t.Fatalf("not JSON in a JSON string: %s", &out)
	}
	if want := "a\"\ufffd\ufffd\ufffd\ufffd" + strings.Repeat("é", 143) + "..."; e.Principal != want {
		t.Errorf("principal is %q, want %q", e.Principal, want)
	}
}

func TestDroppedEventsLeaveAMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var copied []Event
		lines := logged(t, func(l *Log) {
			available := make(chan struct{})
			stop := l.CopyTo(func(_ context.Context, events []Event) error {
				<-available
				copied = append(copied, events...)
				return nil
			})
			for range queuedMax + 5 {
				l.Record(topicCreated)
				synctest.Wait()
			}
			close(available)
			stop(t.Context())
		})
		if last := copied[len(copied)-1]; len(copied) != queuedMax+1 || last.Operation != "drop" || last.Repeats != 5 || last.Node != 7 {
			t.Errorf("the topic has %d events, and the last is %+v", len(copied), last)
		}
		if warning := lines[queuedMax+1]; len(lines) != queuedMax+6 || warning.Operation != "drop" {
			t.Errorf("the log has %d events, and after the first that was dropped %+v", len(lines), warning)
		}
	})
}

func TestEventsThatAStopLeavesOutAreLogged(t *testing.T) {
	lines := logged(t, func(l *Log) {
		stop := l.CopyTo(func(context.Context, []Event) error { return context.Canceled })
		l.Record(topicCreated)
		l.Record(topicCreated)
		stop(t.Context())
	})
	if len(lines) != 3 || lines[2].Operation != "drop" || lines[2].Repeats != 2 {
		t.Errorf("got %+v", lines)
	}
}

func TestChangeOfTheLogLevelIsAlwaysLogged(t *testing.T) {
	var out bytes.Buffer
	l := New(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelError})), 1)
	l.Record(Event{Type: Change, Outcome: Succeeded, Resource: "broker-logger:1"})
	l.Record(topicCreated)
	l.Close()
	if strings.Count(out.String(), "\n") != 1 || !strings.Contains(out.String(), "broker-logger:1") {
		t.Errorf("got %s", &out)
	}
}
