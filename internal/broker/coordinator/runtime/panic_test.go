package runtime

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
)

// testPanic runs a test with the production handling of shard panics.
func testPanic(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Cleanup(invariant.Suspend())
	synctest.Test(t, func(t *testing.T) { test(t, newFixture(t, 1, partition.DurabilityAuto)) })
}

// TestPanicOfARequest: the shard is loaded again. Who asked is told not to ask the same again, the others to look for a coordinator.
func TestPanicOfARequest(t *testing.T) {
	testPanic(t, func(t *testing.T, f *fixture) {
		f.elect(0, 0)
		f.want(t, put{"a", "1"}, "ok")
		f.want(t, wake{time.Now().Add(time.Hour)}, "ok")
		held, first := f.send(0, hold{}), f.shard(0)
		wantError(t, f.send(0, fault{}), kerr.UnknownServerError)
		wantError(t, held, kerr.NotCoordinator)
		wantError(t, f.send(0, get{"a"}), kerr.CoordinatorLoadInProgress)
		f.wantLogged(t, "level=ERROR", "panicked", "partition=__t-0", "a fault of the shard", "harness_test.go")
		time.Sleep(reloadPause)
		synctest.Wait()
		f.want(t, get{"a"}, "1")
		if f.shard(0) == first {
			t.Fatal("it goes on with the shard that panicked")
		}
		ticked := false
		f.shard(0).onTick = func(time.Time) Effects {
			ticked = true
			return Effects{Applied: func() { f.shard(0).due = time.Time{} }}
		}
		f.want(t, wake{time.Now().Add(time.Minute)}, "ok")
		time.Sleep(time.Minute)
		if synctest.Wait(); !ticked {
			t.Fatal("the shard that was loaded again does not tick")
		}
		f.NotifyAll(fault{})
		wantError(t, f.send(0, get{"a"}), kerr.CoordinatorLoadInProgress)
	})
}

// TestPanicAboveDamage: another replica may have been in sync since the damage was left out, so the next load waits for one as long as the first.
func TestPanicAboveDamage(t *testing.T) {
	testPanic(t, func(t *testing.T, f *fixture) {
		f.reopened(t, 2, place{0, 90})
		f.Elected(0, 0)
		time.Sleep(time.Minute)
		f.want(t, get{"k1"}, "here")
		wantError(t, f.send(0, fault{}), kerr.UnknownServerError)
		time.Sleep(skipDelayShort)
		wantError(t, f.send(0, get{"k1"}), kerr.CoordinatorLoadInProgress)
		time.Sleep(time.Minute)
		f.want(t, get{"k1"}, "here")
	})
}

// TestPanicOfEveryTick: each load waits longer than the one before, for the log may be what makes the shard panic.
func TestPanicOfEveryTick(t *testing.T) {
	testPanic(t, func(t *testing.T, f *fixture) {
		began, loads := time.Now(), make(chan time.Duration, 1000)
		f.prepare = func(k *kv) {
			loads <- time.Since(began)
			k.due = time.Now()
			k.onTick = func(time.Time) Effects { panic("of a tick") }
		}
		f.Elected(0, 0)
		for _, pauses := range []time.Duration{0, 1, 1 + 2, 1 + 2 + 3, 1 + 2 + 3 + 4} {
			if at := <-loads; at != pauses*reloadPause {
				t.Fatalf("loaded after %v, want %d pauses", at, pauses)
			}
		}
		time.Sleep(time.Hour)
		for before := len(loads); before > 0; before-- {
			<-loads
		}
		time.Sleep(time.Hour)
		if got, want := len(loads), int(time.Hour/(reloadPausesMax*reloadPause)); got != want {
			t.Fatalf("loaded %d times in an hour, want %d", got, want)
		}
		stopping := time.Now()
		if f.Stop(); time.Since(stopping) != 0 {
			t.Fatalf("a stop waited %v for the next load", time.Since(stopping))
		}
	})
}

// TestPanicOfALoadedShard: it would panic each time, so it is not tried before the next election.
func TestPanicOfALoadedShard(t *testing.T) {
	testPanic(t, func(t *testing.T, f *fixture) {
		made := 0
		f.prepare = func(k *kv) {
			made++
			k.onLoaded = func() Effects { panic("of the log") }
		}
		f.Elected(0, 0)
		time.Sleep(time.Hour)
		synctest.Wait()
		wantError(t, f.send(0, get{"a"}), kerr.NotCoordinator)
		f.wantLogged(t, "unavailable until the next leader election", "of the log")
		if made != 1 {
			t.Fatalf("it was loaded %d times", made)
		}
		f.elect(0, 1)
		f.want(t, get{"a"}, "")
	})
}

// TestPanicOfAReplay: a record that makes the shard panic is left out as others that it refuses, when it is written and when it is loaded.
func TestPanicOfAReplay(t *testing.T) {
	testPanic(t, func(t *testing.T, f *fixture) {
		f.elect(0, 0)
		refuse := func(k *kv) {
			k.onReplay = func() error {
				k.onReplay = nil
				panic("of a record")
			}
		}
		refuse(f.shard(0))
		f.want(t, put{"a", "1"}, "ok")
		f.want(t, put{"b", "1"}, "ok")
		f.want(t, get{"a"}, "")
		f.wantLogged(t, "failed to replay a record that it just wrote", "of a record")
		f.prepare = refuse
		f.partitions[0].SetState(alone(1))
		f.Elected(0, 1)
		synctest.Wait()
		f.want(t, get{"a"}, "")
		f.want(t, get{"b"}, "1")
		f.wantLogged(t, "skipped invalid records", "offset 0: panic: of a record")
	})
}
