package queue

import (
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

func acknowledge(t *testing.T, c *Core, acks ...Ack) {
	t.Helper()
	if err := c.Acknowledge("a", acks, epoch); err != nil {
		t.Fatal(err)
	}
}

// stored commits the core's changes, and returns their report.
func stored(c *Core) wire.ShareReport {
	defer c.Written(epoch)
	return c.TakeWrite(epoch).Report
}

func wantIncident(t *testing.T, c *Core, cause wire.IncidentCause, records int64, first, last ids.Offset) {
	t.Helper()
	want := wire.Incident{Records: records, First: first, Last: last, TimeMs: epoch.UnixMilli()}
	if got := stored(c).Incidents[cause]; got != want || c.stats.Missed[cause] != records {
		t.Errorf("%v: stored %+v and counted %d, want %+v", cause, got, c.stats.Missed[cause], want)
	}
}

func TestDeletedRecordsAreReportedUnlessFinished(t *testing.T) {
	c := NewCore(testPolicy(), share.State{Batches: []share.Batch{{First: 20, Last: 24, State: share.Acknowledged}}})
	c.Admit(&Batch{Next: 10}, []Entry{{Last: 7}, {First: 8, Last: 9, NotBefore: epoch.Add(time.Hour)}}, epoch)
	take(c, Limits{Records: 3, Exact: true, AtLeastOne: true})
	c.Trim(30)
	acknowledge(t, c, Ack{0, 2, Accept})
	wantIncident(t, c, wire.IncidentDeleted, 22, 3, 29)
}

func TestGivingUpWithoutADeadLetterIsReported(t *testing.T) {
	c := plainCore(testPolicy(), 1, 10)
	take(c, unlimited)
	acknowledge(t, c, Ack{2, 3, Reject}, Ack{7, 7, Reject})
	wantIncident(t, c, wire.IncidentGivenUp, 3, 2, 7)
}

func TestUndelayedRecordIsReportedOnce(t *testing.T) {
	batch, entries := &Batch{Next: 1}, []Entry{{Undelayed: true}}
	c := NewCore(testPolicy(), share.State{})
	c.Admit(batch, entries, epoch)
	wantIncident(t, c, wire.IncidentUndelayed, 1, 0, 0)
	next := NewCore(testPolicy(), share.State{Report: c.report})
	if next.Admit(batch, entries, epoch); next.Dirty() {
		t.Error("the next leader reports it again")
	}
}

func TestWaitsAreReportedWhileTheyLast(t *testing.T) {
	policy := testPolicy()
	policy.WaitingMax, policy.DeadLetterTopic = 2, "dead"
	for _, test := range []struct {
		want       wire.Wait
		begin, end func(*Core)
		readable   ids.Offset
	}{{
		want: wire.Wait{Cause: wire.WaitTimers, Offset: 2},
		begin: func(c *Core) {
			c.Admit(&Batch{Next: 5}, []Entry{{Last: 1, NotBefore: epoch.Add(time.Hour)}, {First: 2, Last: 4}}, epoch)
		},
		end:      func(c *Core) { c.Tick(epoch.Add(time.Hour)) },
		readable: 5,
	}, {
		want: wire.Wait{Cause: wire.WaitKeys, Offset: 3},
		begin: func(c *Core) {
			for o := range ids.Offset(4) {
				c.Admit(&Batch{Base: o, Next: o + 1}, []Entry{{First: o, Last: o, Keyed: true}}, epoch)
			}
		},
		end: func(c *Core) {
			take(c, unlimited)
			acknowledge(t, c, Ack{0, 0, Accept})
			stored(c)
		},
		readable: 5,
	}, {
		want:     wire.Wait{Cause: wire.WaitDeadLetters, Offset: 4, Detail: "too large"},
		begin:    func(c *Core) { c.LettersFailed(4, errors.New("too large")) },
		end:      func(c *Core) { c.DeadLettered(nil, nil) },
		readable: 5,
	}, {
		want:  wire.Wait{Cause: wire.WaitTransaction},
		begin: func(c *Core) { c.Observe(0, 5, epoch.Add(-transactionPatience)) },
		end:   func(*Core) {},
	}} {
		c := NewCore(policy, share.State{})
		test.begin(c)
		if c.Observe(test.readable, 5, epoch); !c.Dirty() || stored(c).Wait != test.want {
			t.Errorf("the wait is %+v, want %+v", c.report.Wait, test.want)
		}
		test.end(c)
		if c.Observe(5, 5, epoch); stored(c).Wait != (wire.Wait{}) {
			t.Errorf("%+v has not ended", c.report.Wait)
		}
	}
}

// Every second record of one huge batch fails, and each failure leaves a hole in the stored state.
func TestRetriesCannotGrowTheStateWithoutBound(t *testing.T) {
	policy := testPolicy()
	policy.LocksMax, policy.WaitingMax, policy.Backoff = 100, 200, []time.Duration{time.Hour}
	c := plainCore(policy, 1, 10_000)
	for c.Deliverable(math.MaxInt64) {
		for _, r := range take(c, unlimited) {
			for o := r.First; o < r.Last; o += 2 {
				acknowledge(t, c, Ack{o, o, Release}, Ack{o + 1, o + 1, Accept})
			}
		}
		if stored(c); c.records[sleeping] > policy.WaitingMax+2*policy.LocksMax {
			t.Fatalf("%d records wait for a retry", c.records[sleeping])
		}
	}
	if c.Observe(10_000, 10_000, epoch); c.report.Wait.Cause != wire.WaitTimers {
		t.Errorf("the wait is %+v", c.report.Wait)
	}
	if c.Tick(epoch.Add(time.Hour)); take(c, unlimited) == nil {
		t.Error("nothing is delivered after the backoff")
	}
}

func TestChangeToReadCommittedHidesAdmittedRecords(t *testing.T) {
	policy := testPolicy()
	c := NewCore(policy, share.State{})
	for o := range ids.Offset(3) { // aborted, committed and open
		c.Admit(&Batch{Base: o, Next: o + 1, Unchecked: true}, []Entry{{First: o, Last: o}}, epoch)
	}
	policy.ReadCommitted = true
	for _, b := range c.Plan(unlimited, 2).Unchecked {
		c.Checked(b, b.Base == 0)
	}
	plan := c.Plan(unlimited, 2)
	if got := c.Acquire(&plan, "a", epoch); !slices.Equal(got, []Range{{1, 1, 1}}) || plan.Unchecked != nil || c.Deliverable(2) {
		t.Errorf("got %v", got)
	}
}

func TestMarkerIsNeverRetriedOrMissed(t *testing.T) {
	for name, end := range map[string]func(*Core){
		"rejected": func(c *Core) { acknowledge(t, c, Ack{0, 0, Reject}) },
		"expired":  func(c *Core) { c.Tick(epoch.Add(time.Hour)) },
	} {
		c := NewCore(testPolicy(), share.State{})
		c.Admit(&Batch{Next: 1, Marker: true}, []Entry{{}}, epoch)
		take(c, unlimited)
		if end(c); c.Start() != 1 || c.stats != (Stats{}) {
			t.Errorf("%s: start offset %d, and %+v", name, c.Start(), c.stats)
		}
	}
}
