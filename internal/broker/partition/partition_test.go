package partition

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestCommittedOnceDurable: where a sync gates, an append asks for it, and nobody sees or is
// promised anything before it has ended.
func TestCommittedOnceDurable(t *testing.T) {
	for _, tc := range []struct {
		name       string
		durability Durability
		gated      bool
	}{
		{"auto, alone", DurabilityAuto, true},
		{"fsync", DurabilityFsync, true},
		{"os", DurabilityOS, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, tc.durability)
				release := f.stall()
				defer release()
				first := f.wait(f.put(t))
				second := f.wait(f.put(t))
				synctest.Wait()
				if first.ended() == tc.gated || second.ended() == tc.gated {
					t.Fatalf("told %v and %v before the sync", first.ended(), second.ended())
				}
				if seen := f.Log().HighWatermark() > 0; seen == tc.gated {
					t.Fatalf("high watermark %d before the sync", f.Log().HighWatermark())
				}
				release()
				<-first.done
				<-second.done // appended while the first sync ran: another one follows
				if first.err != nil || second.err != nil || f.Log().HighWatermark() != 2 {
					t.Fatalf("%v, %v, high watermark %d", first.err, second.err, f.Log().HighWatermark())
				}
			})
		})
	}
}

// TestAppendAndSync: what was appended by a caller who syncs himself is committed when he is back; where
// somebody else syncs already he does not wait, and another sync follows.
func TestAppendAndSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityAuto)
		if a, err := f.appendAndSync(oneRecord()); err != nil || f.Log().HighWatermark() != a.LastOffset+1 {
			t.Fatalf("%+v, %v, high watermark %d", a, err, f.Log().HighWatermark())
		}
		release := f.stall()
		defer release()
		first := f.wait(f.put(t))
		synctest.Wait()
		a, err := f.appendAndSync(oneRecord())
		if err != nil || f.Log().HighWatermark() != 1 {
			t.Fatalf("%v, high watermark %d during the other's sync", err, f.Log().HighWatermark())
		}
		second := f.wait(a.LastOffset + 1)
		release()
		<-first.done
		<-second.done
		if first.err != nil || second.err != nil || f.Log().HighWatermark() != 3 {
			t.Fatalf("%v, %v, high watermark %d", first.err, second.err, f.Log().HighWatermark())
		}
	})
}

// TestNewestWhileOneIsUncommitted: steady writes leave something to be synced at any moment, and the newest record that consumers see is found.
func TestNewestWhileOneIsUncommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityAuto)
		at := func(ms int64) record.Batch { return record.NewBuilder().Append(ms, nil, []byte("x")).MustBuild() }
		if _, err := f.appendAndSync(at(100)); err != nil {
			t.Fatal(err)
		}
		release := f.stall()
		defer release()
		if _, err := f.AppendAsLeader(at(200), AcksAll); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if found, err := f.FindOffset(TimestampMax, -1, false); err != nil || found != (OffsetResult{0, 100, 0}) {
			t.Fatalf("%+v, %v", found, err)
		}
	})
}

// TestPolicyChange: whoever waits for a sync is told when none is needed any more, and the
// sync is asked for that records need which were written when none was.
func TestPolicyChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityFsync)
		release := f.stall()
		w := f.wait(f.put(t))
		synctest.Wait()
		if w.ended() {
			t.Fatal("told before the sync")
		}
		f.Configure(f.Log().Config(), policyOf(DurabilityOS))
		if !w.ended() || w.err != nil {
			t.Fatalf("still waiting for a sync that nothing asks for: %v", w.err)
		}
		release()
		synctest.Wait()
		f.put(t)
		synctest.Wait()
		if f.Log().DurableEnd() == f.Log().EndOffset() {
			t.Fatal("synced without need")
		}
		f.Configure(f.Log().Config(), policyOf(DurabilityFsync))
		synctest.Wait()
		if f.Log().DurableEnd() != f.Log().EndOffset() || f.Log().HighWatermark() != 2 {
			t.Fatalf("durable to %d of %d", f.Log().DurableEnd(), f.Log().EndOffset())
		}
	})
}

// TestLeaderChange: who waits is told that another broker leads, who comes later too, and a
// broker that leads again starts afresh.
func TestLeaderChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityFsync)
		release := f.stall()
		defer release()
		end := f.put(t)
		w := f.wait(end)
		f.SetState(following(1))
		if !w.ended() || !errors.Is(w.err, kerr.NotLeaderForPartition) {
			t.Fatalf("ended %v: %v", w.ended(), w.err)
		}
		if late := f.wait(end); !late.ended() || !errors.Is(late.err, kerr.NotLeaderForPartition) {
			t.Fatalf("late: ended %v: %v", late.ended(), late.err)
		}
		if _, err := f.AppendAsLeader(oneRecord(), 1); !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Fatalf("append: %v", err)
		}
		if _, err := f.Read(&FetchRequest{CurrentEpoch: -1, LastFetchedEpoch: -1}); !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Fatalf("read: %v", err)
		}
		f.SetState(alone(2))
		again := f.wait(f.put(t))
		synctest.Wait()
		if again.ended() {
			t.Fatal("told before the sync")
		}
		release()
		if <-again.done; again.err != nil || f.Log().LatestEpoch() != 2 {
			t.Fatalf("%v, epoch %d", again.err, f.Log().LatestEpoch())
		}
	})
}

// TestElectedAgain: a new epoch of the same leader leaves who waits alone.
func TestElectedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityFsync)
		release := f.stall()
		defer release()
		w := f.wait(f.put(t))
		f.SetState(alone(1))
		synctest.Wait()
		if w.ended() {
			t.Fatal("told before the sync")
		}
		release()
		if <-w.done; w.err != nil {
			t.Fatal(w.err)
		}
	})
}

// TestElectedWhileCommitting: elections of the same leader lose nobody who waits, whatever
// the moment.
func TestElectedWhileCommitting(t *testing.T) {
	f := newFixture(t, DurabilityFsync)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 300 {
				if w := f.wait(f.put(t)); true {
					<-w.done
				}
			}
		})
	}
	stop := make(chan struct{})
	elected := make(chan struct{})
	go func() {
		defer close(elected)
		for epoch := ids.LeaderEpoch(1); ; epoch++ {
			select {
			case <-stop:
				return
			default:
				f.SetState(alone(epoch))
			}
		}
	}()
	wg.Wait()
	close(stop)
	<-elected
	if hw := f.Log().HighWatermark(); hw != 1200 {
		t.Fatalf("high watermark %d", hw)
	}
}

// A search by time, which may wait for the disk or for a place to decompress in, holds up no election and is of one epoch.
func TestElectedWhileSearching(t *testing.T) {
	disk := &slowDisk{vfs.NewMem(), func() {}}
	f := newFixtureOn(t, disk, DurabilityOS)
	f.put(t)
	reading, gate := make(chan struct{}), make(chan struct{})
	begun, release := sync.OnceFunc(func() { close(reading) }), sync.OnceFunc(func() { close(gate) })
	defer release()
	disk.before = func() {
		begun()
		<-gate
	}
	found := make(chan error, 1)
	go func() {
		_, err := f.FindOffset(0, 0, false)
		found <- err
	}()
	select {
	case <-reading:
	case err := <-found:
		t.Fatalf("nothing was read: %v", err)
	}
	elected := make(chan struct{})
	go func() {
		f.SetState(alone(1))
		close(elected)
	}()
	select {
	case <-elected:
	case <-time.After(time.Minute):
		t.Error("the election waits for the search")
	}
	release()
	if err := <-found; !errors.Is(err, kerr.FencedLeaderEpoch) {
		t.Errorf("found in the epoch before: %v", err)
	}
}

// A server survives the bug that one request meets: the partition is not left locked, or nothing would ever change its leader, nor that of any other.
func TestPanicsLeaveNoLock(t *testing.T) {
	for name, call := range map[string]func(*fixture){
		"an append":             func(f *fixture) { f.AppendAsLeader(oneRecord(), AcksAll) },
		"a sync":                func(f *fixture) { f.onSync(0) },
		"a fetch of a follower": func(f *fixture) { f.ReadAsFollower(&FollowerRead{Node: self + 1}) },
	} {
		f := newFixture(t, DurabilityOS)
		f.Log().OnDurable(func(ids.Offset) {}) // its end asks for no lock
		f.log.Store(nil)
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s without a log does not panic", name)
				}
			}()
			call(f)
		}()
		if !f.mu.TryLock() || !f.progress.TryLock() {
			t.Errorf("%s leaves the partition locked", name)
		}
	}
}

func TestClose(t *testing.T) {
	f := newFixture(t, DurabilityFsync)
	release := f.stall()
	defer release()
	w, watch := f.wait(f.put(t)), NewWatch()
	f.Watch(watch, 3)
	f.Close(kerr.UnknownTopicOrPartition)
	if !w.ended() || !errors.Is(w.err, kerr.UnknownTopicOrPartition) {
		t.Fatalf("ended %v: %v", w.ended(), w.err)
	}
	if got := watch.Take(nil); len(got) != 1 || got[0] != 3 {
		t.Fatalf("watchers heard of %v", got)
	}
	f.SetState(alone(5)) // changes nothing
	if _, err := f.AppendAsLeader(oneRecord(), 1); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Fatalf("append: %v", err)
	}
	if _, err := f.Read(&FetchRequest{CurrentEpoch: -1, LastFetchedEpoch: -1}); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Fatalf("read: %v", err)
	}
	if late := f.wait(1 << 40); !late.ended() || !errors.Is(late.err, kerr.UnknownTopicOrPartition) {
		t.Fatalf("late: ended %v: %v", late.ended(), late.err)
	}
}

// TestReadersHearFirst: a producer that is told finds its record among the news.
func TestReadersHearFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityFsync)
		release := f.stall()
		watch := NewWatch()
		f.Watch(watch, 7)
		end, told := f.put(t), make(chan []int32, 1)
		f.WhenCommitted(end, 0, deferred.Func(func(error) { told <- watch.Take(nil) }))
		release()
		if news := <-told; len(news) != 1 || news[0] != 7 {
			t.Fatalf("news %v", news)
		}
	})
}

// TestWatchersWhileEverythingMoves has appends, reads, watchers that come and go, and the
// end of the partition at the same time; the race detector judges, and nobody hangs.
func TestWatchersWhileEverythingMoves(t *testing.T) {
	f := newFixture(t, DurabilityAuto)
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for range 400 {
				a, err := f.AppendAsLeader(oneRecord(), AcksAll)
				if err != nil {
					return
				}
				w := f.wait(a.LastOffset + 1)
				if <-w.done; w.err != nil {
					return
				}
			}
		})
	}
	for key := range int32(4) {
		wg.Go(func() { follow(t, f, key) })
	}
	wg.Go(func() {
		for epoch := ids.LeaderEpoch(1); epoch < 100; epoch++ {
			f.SetState(alone(epoch))
			f.Configure(f.Log().Config(), policyOf(Durability(epoch%3)))
		}
		last := f.wait(300)
		<-last.done
		f.Close(kerr.UnknownTopicOrPartition)
	})
	wg.Wait()
	if n := f.WatcherCount(); n != 0 {
		t.Fatalf("%d watch", n)
	}
}

// follow reads a partition to its end, waiting for news where there are none, until it is closed.
func follow(t *testing.T, f *fixture, key int32) {
	watch := NewWatch()
	f.Watch(watch, key)
	defer f.Unwatch(watch, key)
	for from := ids.Offset(0); ; {
		res, err := f.Read(&FetchRequest{From: from, CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1 << 20, AtLeastOne: true})
		if err != nil {
			if !errors.Is(err, kerr.UnknownTopicOrPartition) {
				t.Errorf("read: %v", err)
			}
			return
		}
		n := res.Slice.Len()
		res.Slice.Release()
		switch {
		case n == 0 && res.HighWatermark > from:
			t.Errorf("nothing to read at %d below the high watermark %d", from, res.HighWatermark)
			return
		case n > 0:
			from = res.HighWatermark
		default:
			<-watch.C
			watch.Take(nil)
		}
	}
}
