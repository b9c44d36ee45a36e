package partition

import (
	"slices"
	"testing"
)

func TestWatchNamesEachPartitionOnce(t *testing.T) {
	w := NewWatch()
	for _, k := range []int32{4, 2, 4, 4, 9} {
		w.mark(k, true)
	}
	select {
	case <-w.C:
	default:
		t.Fatal("no token")
	}
	if got := w.Take(nil); !slices.Equal(got, []int32{4, 2, 9}) {
		t.Fatalf("moved %v", got)
	}
	if got := w.Take(nil); len(got) != 0 {
		t.Fatalf("moved %v after it was taken", got)
	}
	w.mark(4, true)
	w.mark(5, false)
	if got := w.Take(nil); !slices.Equal(got, []int32{4, 5}) {
		t.Fatalf("moved %v", got)
	}
	select {
	case <-w.C:
		t.Fatal("a token for news that were taken")
	default:
	}
	w.mark(6, false)
	select {
	case <-w.C:
		t.Fatal("a token for news that nobody is woken for")
	default:
	}
}

func TestWatchersTellOnlyThoseWhoAreLeft(t *testing.T) {
	var ws watchers
	a, b := NewWatch(), NewWatch()
	ws.add(a, 1)
	ws.add(b, 2)
	ws.add(a, 3)
	ws.remove(a, 1)
	ws.remove(a, 7)
	ws.wake()
	if got := a.Take(nil); !slices.Equal(got, []int32{3}) {
		t.Fatalf("a: %v", got)
	}
	if got := b.Take(nil); !slices.Equal(got, []int32{2}) {
		t.Fatalf("b: %v", got)
	}
}
