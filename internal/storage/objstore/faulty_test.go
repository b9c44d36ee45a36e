package objstore

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func always(fault Fault) func(Op, string) Fault { return func(Op, string) Fault { return fault } }

func TestFailedWrites(t *testing.T) {
	for _, c := range []struct {
		fault       Fault
		now, atLast bool
	}{
		{fault: Fault{Err: ErrInjected}},
		{fault: Fault{Delay: time.Hour}},
		{fault: Fault{Err: ErrInjected, Applied: true}, now: true, atLast: true},
		{fault: Fault{Hang: true, Late: true}, atLast: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			memory := NewMemory()
			f := NewFaulty(memory)
			f.SetHook(always(c.fault))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := put(ctx, f, "a", "x")
			now := memory.Content("a") != nil
			f.ApplyLate()
			if atLast := memory.Content("a") != nil; err == nil || now != c.now || atLast != c.atLast || f.Count(OpPut) != 1 || f.Count(OpGet) != 0 {
				t.Errorf("%+v: got %v; stored at once %v, and at last %v", c, err, now, atLast)
			}
		})
	}
}

func TestHangEndsWithItsHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewFaulty(NewMemory())
		f.SetHook(always(Fault{Hang: true}))
		time.AfterFunc(time.Hour, func() { f.SetHook(nil) })
		if err := put(t.Context(), f, "a", "x"); !errors.Is(err, ErrInjected) {
			t.Errorf("got %v", err)
		}
	})
}

func TestProbeFindsAStoreThatMisbehaves(t *testing.T) {
	for _, c := range []struct {
		op    Op
		fault Fault
	}{
		{OpPut, Fault{Err: ErrInjected}},
		{OpCreate, Fault{Err: ErrInjected}},
		{OpGet, Fault{Corrupt: true}},
		{OpGet, Fault{Short: true}},
		{OpGetRange, Fault{Corrupt: true}},
		{OpGetRange, Fault{Short: true}},
		{OpList, Fault{Err: ErrDenied}},
		{OpDelete, Fault{Err: ErrDenied}},
	} {
		f := NewFaulty(NewMemory())
		f.SetHook(func(op Op, _ string) Fault { return map[Op]Fault{c.op: c.fault}[op] })
		if problems := Probe(t.Context(), f); len(problems) != 1 || problems[0].Op != c.op {
			t.Errorf("%+v: got %v", c, problems)
		}
	}
}

func TestMeter(t *testing.T) {
	m := Metered(NewMemory())
	check(t, put(t.Context(), m, "a", "12345"), m.GetRange(t.Context(), "a", 1, make([]byte, 2)))
	_, _ = m.Get(t.Context(), "a", 1)
	_, _ = m.Get(t.Context(), "missing", 1)
	want := []OpStats{
		{Op: OpPut, Requests: 1, Bytes: 5},
		{Op: OpCreate},
		{Op: OpGet, Requests: 2, Errors: 1},
		{Op: OpGetRange, Requests: 1, Bytes: 2},
		{Op: OpList},
		{Op: OpDelete},
	}
	if got := m.Stats(); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}
