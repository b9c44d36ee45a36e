package owner

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// renewal is a time in which the claim is renewed once.
const renewal = 2 * (testInterval + pollMax)

// settling is a time after a restart in which the probation ends.
const settling = patienceIntervals*testInterval + probationRenewals*renewal + pollMax

func TestBrokersClaimOnceAndRenewOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objstore.NewMemory()
		c := newCluster(t, "a")
		brokers := []*broker{c.start(1, store), c.start(2, store), c.start(3, store)}
		// A broker that looks while another is claiming learns of the claim in two steps.
		pass(2 * renewal)
		var settled []int64
		for _, b := range brokers {
			settled = append(settled, int64(b.changes.Load()))
		}
		pass(3*renewal + testInterval)
		for i, b := range brokers {
			b.wantNoAlarm()
			if n := int64(b.changes.Load()); settled[i] == 0 || n != settled[i] {
				t.Errorf("OnChange was called %d times for the claim, and %d for renewals", settled[i], n-settled[i])
			}
		}
		if owner, objects := c.owner(), store.Objects(""); owner.Epoch != 6 || owner.Claimed != 0 || len(objects) != ownersKept {
			t.Errorf("the owner is %+v, and the bucket has %v", owner, objects)
		}
	})
}

func TestSecondClusterIsFencedUntilItClaims(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, _ *cluster, first *broker) {
		other := newCluster(t, "b")
		second := other.start(1, store)
		pass(3 * renewal)
		first.wantNoAlarm()
		second.wantFenced("belongs to cluster a")
		if n := second.store.Count(objstore.OpCreate, objstore.OpPut, objstore.OpDelete); n != 0 || second.alarms.Load() != 1 {
			t.Errorf("the second cluster made %d changes, and logged %d errors", n, second.alarms.Load())
		}
		second.claim(bucketclaim.OtherCluster)
		second.wantOurs()
		claimed := other.owner().Epoch
		pass(testInterval)
		first.wantFenced("belongs to cluster b")
		pass(3 * renewal)
		first.wantFenced("belongs to cluster b")
		if owner := other.owner(); owner.Claimed != claimed || owner.Epoch <= claimed {
			t.Errorf("the owner is %+v after a claim in epoch %d", owner, claimed)
		}
	})
}

// Neither cluster has records, which must not let the copy take the renewal for a claim of its own.
func TestCopyOfAClusterIsFencedByTheNextRenewal(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, original *broker) {
		pass(renewal / 2)
		copied := c.clone().start(1, store)
		pass(renewal)
		original.wantNoAlarm()
		copied.wantFenced("a copy of this cluster")
		pass(3 * renewal)
		original.wantNoAlarm()
		copied.wantFenced("a copy of this cluster")
	})
}

func TestCopiesThatBothCommitARenewalLeaveOneOwner(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, slow *broker) {
		fast := c.clone().start(1, store)
		slow.failing(objstore.OpCreate)
		pass((patienceIntervals + 1) * testInterval)
		if c.owner().Epoch != 2 {
			t.Fatalf("the slow cluster has not committed a renewal: %+v", c.owner())
		}
		fast.wantNoAlarm()
		slow.wantFenced("a copy of this cluster")
	})
}

func TestRestoredMetadataIsFencedUntilItClaims(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		c.upload(store, "orders", 3)
		backup := c.clone()
		pass(4 * renewal)
		b.Stop()
		restored := backup.start(1, store)
		restored.wantFenced("restored from a backup")
		restored.claim(bucketclaim.Diverged)
		restored.wantOurs()
		if owner := backup.owner(); owner.Epoch != c.owner().Epoch+1 || owner.Claimed != owner.Epoch {
			t.Errorf("the owner is %+v after %+v", owner, c.owner())
		}
	})
}

func TestMetadataFromBeforeTheFirstClaimDoesNotTakeOverLogs(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		c.upload(store, "orders", 3)
		b.Stop()
		restored := newCluster(t, "a").start(1, store)
		restored.wantFenced("restored from a backup")
		store.Remove(bucket.OwnerKey(1))
		pass(testInterval)
		restored.wantFenced("unknown owner")
	})
}

func TestFirstClaimIsPickedUpAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objstore.NewMemory()
		c := newCluster(t, "a")
		c.failCommits.Store(true)
		b := c.start(1, store)
		pass(testInterval)
		if b.Check() == nil || b.MayDeleteLocal() || len(store.Objects("")) != 1 {
			t.Fatalf("before the commit: Check = %v, objects %v", b.Check(), store.Objects(""))
		}
		b.Stop()
		c.failCommits.Store(false)
		c.start(2, store).wantNoAlarm()
	})
}

func TestRenewalIsCompletedAfterACrash(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		b.failing(objstore.OpCreate)
		pass(renewal)
		if err := b.CleanupProblem(); !errors.Is(err, objstore.ErrInjected) || b.Check() != nil || !b.MayDeleteLocal() || c.owner().Epoch != 2 {
			t.Fatalf("CleanupProblem = %v, Check = %v, and the owner is %+v", err, b.Check(), c.owner())
		}
		b.Stop()
		next := c.start(2, store)
		next.wantNoAlarm()
		pass(settling)
		next.wantNoAlarm()
		if c.owner().Epoch < 3 {
			t.Errorf("renewals have not resumed: %+v", c.owner())
		}
	})
}

func TestEmptiedBucket(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		other := c.start(2, store)
		pass(renewal)
		empty(store)
		pass(2 * testInterval)
		b.wantNoAlarm()
		other.wantNoAlarm()

		c.upload(store, "orders", 3)
		empty(store)
		pass(3 * renewal)
		b.wantFenced("was emptied")
		preview, err := b.Do(t.Context(), bucketclaim.Command{Claim: true})
		if err == nil || preview.Missing != 1 || !slices.Equal(preview.MissingNames, []string{"orders-0"}) || len(store.Objects("")) != 0 {
			t.Fatalf("a claim that does not accept the loss: %+v, %v", preview, err)
		}
		if _, err := b.Do(t.Context(), bucketclaim.Command{Claim: true, AcceptLoss: true}); err != nil {
			t.Fatal(err)
		}
		pass(pollMax)
		other.wantOurs()
	})
}

func TestDamagedOwnerObjectCanBeClaimed(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		// A partition whose commit object is not written yet has lost nothing.
		store.Remove(bucket.Partition{Topic: c.upload(store, "orders", 3)}.CommitKey(1))
		store.Overwrite(bucket.OwnerKey(1), []byte("{"))
		pass(testInterval)
		b.wantFenced("damaged")
		if _, err := b.Do(t.Context(), bucketclaim.Command{}); err != nil || c.owner().Epoch != 1 {
			t.Fatalf("after a preview: %v, %+v", err, c.owner())
		}
		b.claim(bucketclaim.Unreadable)
		b.wantOurs()
	})
}

func TestBrokersWithDifferentDirectories(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, first *broker) {
		pass(time.Second / 2)
		second := c.start(2, objstore.NewMemory())
		second.wantOurs() // nothing was uploaded, so it cannot know better
		if first.Check() == nil || first.MayDeleteLocal() {
			t.Error("the first broker goes on after a claim that it has not checked")
		}
		pass(3 * renewal)
		first.wantFenced("brokers use different buckets")
		second.wantNoAlarm()

		first.claim(bucketclaim.Diverged)
		c.upload(store, "orders", 3)
		pass(pollMax)
		second.wantFenced("brokers use different buckets")
		c.start(3, objstore.NewMemory()).wantFenced("the same on all brokers")
		first.wantOurs()
	})
}

func TestBrokersWithCopiesOfTheBucket(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, first *broker) {
		c.upload(store, "orders", 3)
		pass(testInterval)
		second := c.start(2, copyOf(store))
		pass(2 * renewal)
		first.wantNoAlarm()
		second.wantFenced("brokers use different buckets")
	})
}

func TestStaleImageRaisesNoAlarm(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, _ *broker) {
		c.upload(store, "orders", 3)
		old := c.image.Load()
		pass(3 * renewal)
		b := c.start(2, store)
		b.wantOurs()
		b.stale.Store(old)
		c.down.Store(true)
		if err := b.Recheck(t.Context()); !errors.Is(err, errNoController) {
			t.Errorf("without a controller: %v", err)
		}
		c.down.Store(false)
		if err := b.Recheck(t.Context()); err != nil {
			t.Error(err)
		}
		b.wantNoAlarm()
	})
}

func TestUnreachableBucket(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		other := c.start(2, store)
		b.store.SetHook(func(objstore.Op, string) objstore.Fault { return objstore.Fault{Hang: true} })
		for range 10 {
			pass(2 * renewal)
			if b.Check() == nil || !b.MayDeleteLocal() {
				t.Fatalf("Check = %v, MayDeleteLocal = %v", b.Check(), b.MayDeleteLocal())
			}
		}
		other.wantNoAlarm()
		b.store.SetHook(nil)
		pass(2 * testInterval)
		b.wantNoAlarm()
		if n := b.changes.Load(); n != 3 {
			t.Errorf("OnChange was called %d times, want 3", n)
		}

		// Being unreachable does not end being fenced.
		newCluster(t, "b").start(1, store).claim(bucketclaim.OtherCluster)
		pass(testInterval)
		b.failing(objstore.OpList)
		pass(testInterval)
		if !errors.Is(b.Check(), objstore.ErrInjected) || b.MayDeleteLocal() {
			t.Errorf("Check = %v, MayDeleteLocal = %v", b.Check(), b.MayDeleteLocal())
		}
	})
}

func TestLookExpires(t *testing.T) {
	run(t, func(t *testing.T, _ *objstore.Memory, _ *cluster, b *broker) {
		b.Stop() // as in a process that was suspended
		pass(freshIntervals*testInterval + freshSlack + time.Second)
		if err := b.Check(); err == nil {
			t.Error("an old look still counts")
		}
	})
}

func TestControllerOutageKeepsTheBucketOurs(t *testing.T) {
	run(t, func(_ *testing.T, _ *objstore.Memory, c *cluster, b *broker) {
		c.down.Store(true)
		pass(3 * renewal)
		b.wantNoAlarm()
	})
}

func TestNothingIsClaimedBeforeTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.apply(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.TieringVersion - 1})
		b := c.start(1, objstore.NewMemory())
		pass(renewal)
		if err := b.Check(); err == nil || !strings.Contains(err.Error(), "cluster upgrade") || b.store.Count() != 0 {
			t.Fatalf("Check = %v after %d requests", err, b.store.Count())
		}
		c.apply(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.TieringVersion})
		pass(pollMax)
		b.wantNoAlarm()
	})
}

func TestRechecksShareALook(t *testing.T) {
	run(t, func(t *testing.T, _ *objstore.Memory, _ *cluster, b *broker) {
		pass(pollMax) // until the first survey has listed the commits
		b.store.SetHook(func(objstore.Op, string) objstore.Fault { return objstore.Fault{Delay: time.Second} })
		before := b.store.Count(objstore.OpList)
		var checking sync.WaitGroup
		for range 100 {
			checking.Go(func() {
				if err := b.Recheck(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		checking.Wait()
		if n := b.store.Count(objstore.OpList) - before; n > 2 {
			t.Errorf("%d listings", n)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := b.Recheck(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Recheck = %v", err)
		}
		b.wantNoAlarm() // a caller that gives up says nothing about the bucket
	})
}

// randomFaults delays requests, and fails some of them before or after their effect, or applies them late.
func randomFaults(seed uint64) func(objstore.Op, string) objstore.Fault {
	var mu sync.Mutex
	r := rand.New(rand.NewPCG(seed, 1))
	return func(objstore.Op, string) objstore.Fault {
		mu.Lock()
		defer mu.Unlock()
		f := objstore.Fault{Delay: time.Duration(r.IntN(3000)) * time.Millisecond}
		if kind := r.IntN(12); kind < 3 {
			f.Err = objstore.ErrInjected
			f.Applied = kind == 1
			f.Late = kind == 2
		}
		return f
	}
}

func TestFaultsAndRestartsRaiseNoAlarm(t *testing.T) {
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			store := objstore.NewFaulty(objstore.NewMemory())
			store.SetHook(randomFaults(seed))
			c := newCluster(t, "a")
			brokers := []*broker{c.start(1, store), c.start(2, store), c.start(3, store)}
			for range 40 {
				i := r.IntN(len(brokers))
				c.loseResponses.Store(r.IntN(3) == 0)
				c.down.Store(r.IntN(6) == 0)
				switch r.IntN(8) {
				case 0:
					brokers[i].Stop()
					brokers[i] = c.start(brokers[i].config.Node, store)
				case 1, 2:
					brokers[i].stale.CompareAndSwap(nil, c.image.Load())
				case 3:
					store.ApplyLate()
				}
				pass(time.Duration(r.Int64N(int64(2 * renewal))))
				for _, b := range brokers {
					if b.alarms.Load() > 0 {
						t.Fatalf("seed %d: a false alarm: %v", seed, b.Check())
					}
				}
			}
			store.SetHook(nil)
			c.down.Store(false)
			before := c.owner().Epoch
			pass(4 * renewal)
			for _, b := range brokers {
				b.wantNoAlarm()
			}
			if c.owner().Epoch == before {
				t.Errorf("seed %d: renewals have stopped at %+v", seed, c.owner())
			}
		})
	}
}
