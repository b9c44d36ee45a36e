package runtime

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
)

// TestReplyThatIsNotCommittedInTime: each is given up in its own time, what was written stays, and who holds on for the shard's reply is
// not concerned.
func TestReplyThatIsNotCommittedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityFsync)
		f.cfg.CommitTimeout = 5 * time.Second
		f.elect(0, 0)
		f.want(t, put{"a", "0"}, "ok")
		unstall := f.stall()
		defer unstall()
		held, first := f.send(0, hold{}), f.send(0, put{"a", "1"})
		calls := &f.lookup(0).calls
		calls.mu.Lock()
		given := calls.mu.open[calls.mu.last]
		calls.mu.Unlock()
		time.Sleep(2 * time.Second)
		second := f.send(0, get{"a"})
		time.Sleep(3*time.Second - 1)
		synctest.Wait()
		if first.ended() {
			t.Fatal("given up early: ", first.err)
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		wantError(t, first, kerr.CoordinatorNotAvailable)
		if second.ended() {
			t.Fatal("given up with the one before it: ", second.err)
		}
		wantAwaited(t, f, 1)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		wantError(t, second, kerr.CoordinatorNotAvailable)
		wantAwaited(t, f, 0)
		if given.respond != nil || given.response != nil {
			t.Error("what is answered is kept until the commit")
		}
		unstall()
		f.want(t, get{"a"}, "1")
		if held.ended() {
			t.Fatal("the shard has not replied: ", held.err)
		}
		f.want(t, release{}, "ok")
		if <-held.done; held.response != "released" {
			t.Fatal(held.response, held.err)
		}
	})
}

// wantAwaited checks how many replies wait in the commit queue of partition 0, where they could
// stay for a whole outage.
func wantAwaited(t *testing.T, f *fixture, want int) {
	t.Helper()
	if got := f.partitions[0].CommitWaiterCount(); got != want {
		t.Errorf("%d replies wait for a commit, want %d", got, want)
	}
}
