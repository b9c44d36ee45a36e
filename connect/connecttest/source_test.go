package connecttest

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// checkVerdict runs each scenario with several seeds, in virtual time. With every seed, one must
// fail with a message that has want; if that is empty, none may fail.
func checkVerdict(t *testing.T, scenarios []scenario, want string, test func(newRun func(connect.Plugin) *run) error) {
	for seed := range uint64(3) {
		var errs []error
		for _, s := range scenarios {
			synctest.Test(t, func(t *testing.T) {
				errs = append(errs, test(func(p connect.Plugin) *run { return newRun(t.Context(), s, p, seed, slog.DiscardHandler) }))
				time.Sleep(time.Hour) // for calls that hang
			})
			if err := errs[len(errs)-1]; want != "" && err != nil && strings.Contains(err.Error(), want) {
				break
			}
		}
		if err := errors.Join(errs...); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("seed %d: got %v, want %q", seed, err, want)
		}
	}
}

// A queue holds numbers in two lanes, odd and even, and deletes those that are confirmed.
type queue struct {
	flaw string

	mu      sync.Mutex
	written int64
	deleted [2]int64 // in each lane, the numbers below this
	down    bool
}

func (q *queue) with(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
}

func (q *queue) system() SourceSystem {
	return SourceSystem{
		Write:  func(context.Context, int) error { q.with(func() { q.written++ }); return nil },
		Item:   func(r connect.Record) (int, bool) { return int(r.Value.Value.([]byte)[0]), true },
		Outage: func() func() { q.with(func() { q.down = true }); return func() { q.with(func() { q.down = false }) } },
	}
}

// A queueSource returns each number in two batches: a partial one, and one with the offset.
type queueSource struct {
	*queue
	task   *connect.SourceTask
	next   map[int64]int64
	open   *connect.SourceOffset
	buffer []byte
}

func (q *queue) newSource(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
	s := &queueSource{queue: q, task: task, next: map[int64]int64{}, buffer: []byte{0}}
	for lane := range int64(2) {
		if int(lane)%task.Count != task.ID && q.flaw != "every task reads all" {
			continue
		}
		next, stored := task.Offset(map[string]any{"lane": lane})["next"].(int64)
		switch {
		case !stored || q.flaw == "expects the offset's own Go type":
			next = lane
		case q.flaw == "resumes too late":
			next += 2
		case q.flaw == "resumes too early":
			next -= 2
		}
		s.next[lane] = next
	}
	return s, nil
}

func (s *queueSource) Poll(ctx context.Context) (batch connect.Batch, err error) {
	s.with(func() { batch, err = s.read() })
	if len(batch.Records)+len(batch.Offsets) > 0 || err != nil {
		return batch, err
	}
	wait := 100 * time.Millisecond
	switch s.flaw {
	case "blocks when idle":
		wait = time.Hour
	case "ignores the context":
		ctx, wait = context.Background(), 20*time.Second
	case "panics when idle":
		panic("idle")
	}
	select {
	case <-ctx.Done():
		return batch, ctx.Err()
	case <-time.After(wait):
		return batch, nil
	}
}

func (s *queueSource) read() (connect.Batch, error) {
	if s.down {
		if s.flaw == "skips in an outage" {
			s.next[0] += 2
		}
		if s.flaw == "fails in an outage" {
			return connect.Batch{}, errors.New("down")
		}
		return connect.Batch{}, connect.Retriable(errors.New("down"))
	}
	if o := s.open; o != nil {
		s.open = nil
		lane := o.Partition["lane"].(int64)
		next := s.next[lane]
		return connect.Batch{Offsets: []connect.SourceOffset{*o}, Done: func(r connect.Receipt) {
			if r.Err == nil || s.flaw == "ignores the receipt's error" {
				s.with(func() { s.deleted[lane] = max(s.deleted[lane], next) })
			}
		}}, nil
	}
	for lane := range int64(2) {
		n, mine := s.next[lane]
		if !strings.HasPrefix(s.flaw, "resumes") && !strings.HasPrefix(s.flaw, "expects") {
			n = max(n, s.deleted[lane])
		}
		if mine && n < s.written {
			return s.begin(lane, n), nil
		}
	}
	return connect.Batch{}, nil
}

func (s *queueSource) begin(lane, n int64) connect.Batch {
	s.next[lane] = n + 2
	s.open = &connect.SourceOffset{Partition: map[string]any{"lane": lane}, Offset: map[string]any{"next": int(n + 2)}}
	record := connect.Record{Topic: "t", Value: connect.Data{Value: []byte{byte(n)}}}
	switch s.flaw {
	case "reuses a buffer":
		s.buffer[0], record.Value.Value = byte(n), s.buffer
	case "returns a Go int":
		record.Key.Value = int(n)
	case "nests an offset":
		s.open.Offset["more"] = []int{1}
	case "deletes at once":
		s.deleted[lane] = n + 2
	case "deletes in a dry run":
		if s.task.DryRun {
			s.deleted[lane] = writtenItems
		}
	}
	return connect.Batch{Records: []connect.Record{record}, Partial: s.flaw != "does not mark partial batches"}
}

func (s *queueSource) Close() error { return nil }

func TestSourceFlaws(t *testing.T) {
	for flaw, want := range map[string]string{
		"none":                             "",
		"fails in an outage":               "",
		"resumes too late":                 "are missing",
		"resumes too early":                "stored twice",
		"expects the offset's own Go type": "stored twice",
		"does not mark partial batches":    "stored twice",
		"deletes at once":                  "are missing",
		"ignores the receipt's error":      "are missing",
		"skips in an outage":               "are missing",
		"every task reads all":             "two tasks read",
		"reuses a buffer":                  "changed values or offsets",
		"returns a Go int":                 "cannot be of Go type int",
		"nests an offset":                  "invalid offset",
		"blocks when idle":                 "Poll did not return within 1m",
		"ignores the context":              "of the end of its context",
		"panics when idle":                 "panic",
	} {
		t.Run(flaw, func(t *testing.T) {
			checkVerdict(t, sourceScenarios, want, func(newRun func(connect.Plugin) *run) error {
				q := &queue{flaw: flaw}
				return runSource(newRun(connect.Plugin{NewSource: q.newSource, ExactlyOnce: true}), q.system())
			})
		})
	}
}

func TestDryRunThatConsumes(t *testing.T) {
	checkVerdict(t, []scenario{{dryRun: true}}, "are missing", func(newRun func(connect.Plugin) *run) error {
		q := &queue{flaw: "deletes in a dry run", written: 10}
		system := q.system()
		system.Present = 10
		return runSource(newRun(connect.Plugin{NewSource: q.newSource}), system)
	})
}

// A pushSource has no offsets; its senders wait for receipts.
type pushSource chan connect.Batch

func (s pushSource) Close() error { return nil }

func (s pushSource) Poll(ctx context.Context) (batch connect.Batch, err error) {
	select {
	case batch = <-s:
	case <-ctx.Done():
	case <-time.After(time.Second):
	}
	return batch, nil
}

func TestSourceThatIsPushedTo(t *testing.T) {
	checkVerdict(t, sourceScenarios[:6], "", func(newRun func(connect.Plugin) *run) error {
		s := make(pushSource)
		plugin := connect.Plugin{NewSource: func(context.Context, *connect.SourceTask) (connect.Source, error) { return s, nil }}
		return runSource(newRun(plugin), SourceSystem{
			Item: func(r connect.Record) (int, bool) { return int(r.Value.Value.(int64)), true },
			Write: func(ctx context.Context, item int) error {
				for outcome := make(chan error, 1); ; {
					s <- connect.Batch{Records: []connect.Record{{Topic: "t", Value: connect.Data{Value: int64(item)}}}, Done: func(r connect.Receipt) { outcome <- r.Err }}
					if <-outcome == nil {
						return nil
					}
				}
			},
		})
	})
}

func TestCheckPlugin(t *testing.T) {
	err := checkPlugin(connect.Plugin{Settings: connect.Settings{{Name: "db.password"}, {Name: "n", Type: connect.SettingInt, Default: "x"}, {Name: "n"}}}, plugins.Source)
	for _, want := range []string{"no Class", "plugin has no Doc", "New function", `"n" has no Doc`, "SettingPassword", "defined twice", "default is invalid"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
}
