package deferred

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestToldInOrderOfOffsets(t *testing.T) {
	var q Queue
	var told []ids.Offset
	offsets := []ids.Offset{5, 9, 7, 7, 1, 30, 12}
	for _, o := range offsets {
		q.Add(o, 0, Func(func(err error) {
			if err != nil {
				t.Errorf("offset %d: %v", o, err)
			}
			told = append(told, o)
		}))
	}
	q.CompleteUpTo(8)
	if want := []ids.Offset{1, 5, 7, 7}; !slices.Equal(told, want) {
		t.Fatalf("told %v at 8, want %v", told, want)
	}
	q.CompleteUpTo(3) // never back
	q.CompleteUpTo(12)
	if want := []ids.Offset{1, 5, 7, 7, 9, 12}; !slices.Equal(told, want) {
		t.Fatalf("told %v at 12, want %v", told, want)
	}
	q.Add(12, 0, Func(func(error) { told = append(told, 12) }))
	if len(told) != 7 || q.Len() != 1 {
		t.Fatalf("an offset already reached must be told at once: %v, %d left", told, q.Len())
	}
}

func TestFailTellsAllAndLater(t *testing.T) {
	var q Queue
	gone := errors.New("gone")
	var got []error
	note := Func(func(err error) { got = append(got, err) })
	q.Add(1, 0, note)
	q.Add(2, 0, note)
	q.Fail(gone)
	q.Add(3, 0, note)
	q.CompleteUpTo(9)
	if want := []error{gone, gone, gone}; !slices.Equal(got, want) {
		t.Fatalf("got %v", got)
	}
	q.Reset(4, 0)
	q.Add(4, 0, note)
	if got[3] != nil {
		t.Fatalf("after Reset: %v", got[3])
	}
}

func TestEachToldOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var q Queue
	told := map[int]int{}
	var hw ids.Offset
	for i := range 5000 {
		at := hw + ids.Offset(rng.IntN(40)) - 5
		q.Add(at, 0, Func(func(error) {
			told[i]++
			if at > hw {
				t.Errorf("told at %d for %d", hw, at)
			}
		}))
		if rng.IntN(3) == 0 {
			hw += ids.Offset(rng.IntN(20))
			q.CompleteUpTo(hw)
		}
	}
	hw += 100
	q.CompleteUpTo(hw)
	for i := range 5000 {
		if told[i] != 1 {
			t.Fatalf("waiter %d was told %d times", i, told[i])
		}
	}
}

type counter struct{ n int }

func (c *counter) Done(error) { c.n++ }

func TestRemovedIsNotTold(t *testing.T) {
	var q Queue
	var waiters [6]counter
	offsets := [len(waiters)]ids.Offset{3, 5, 5, 5, 5, 8}
	for i := range waiters {
		q.Add(offsets[i], 0, &waiters[i])
	}
	q.Remove(5, &waiters[2])
	q.Remove(5, &waiters[2])
	q.Remove(5, &waiters[5]) // waits for another offset
	q.Remove(3, &waiters[0])
	q.RemoveAll(func(w Waiter) bool { return w == &waiters[1] || w == &waiters[4] })
	q.CompleteUpTo(8)
	q.Remove(8, &waiters[5])
	if want := [len(waiters)]counter{{0}, {0}, {0}, {1}, {0}, {1}}; waiters != want {
		t.Fatalf("told %v, want %v", waiters, want)
	}
}

func TestAddAndCompleteDoNotAllocate(t *testing.T) {
	var q Queue
	var c counter
	var o ids.Offset
	q.Add(1, 0, &c)
	q.CompleteUpTo(1)
	if n := testing.AllocsPerRun(1000, func() {
		o += 2
		q.Add(o, 0, &c)
		q.CompleteUpTo(o)
	}); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}

// TestWaitOfAnEarlierEpoch: what was appended before the queue failed is lost, though as much has been reached since.
func TestWaitOfAnEarlierEpoch(t *testing.T) {
	var q Queue
	gone := errors.New("gone")
	q.Reset(0, 3) // has not failed
	q.Fail(gone)
	q.Reset(7, 5)
	q.Reset(7, 6)
	for epoch, want := range map[ids.LeaderEpoch]error{2: gone, 4: gone, 5: nil, 6: nil} {
		told := errors.New("told nothing")
		q.Add(7, epoch, Func(func(err error) { told = err }))
		if !errors.Is(told, want) {
			t.Errorf("epoch %d: %v, want %v", epoch, told, want)
		}
	}
}

// TestResetKeepsThoseWhoWait: a queue that has not failed may be reset to where its offset
// already is, before whoever moved it there comes to tell.
func TestResetKeepsThoseWhoWait(t *testing.T) {
	var q Queue
	told := 0
	q.Add(5, 0, Func(func(error) { told++ }))
	q.Reset(5, 0)
	q.CompleteUpTo(5)
	if told != 1 {
		t.Fatalf("told %d times", told)
	}
	q.Reset(4, 0)
	q.Add(5, 0, Func(func(error) { told++ }))
	if told != 2 {
		t.Fatal("a reset took back what was reached")
	}
}
