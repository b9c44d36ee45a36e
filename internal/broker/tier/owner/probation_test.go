package owner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// mustNotDelete lets time pass, and checks throughout that the broker may delete nothing.
func (b *broker) mustNotDelete(d time.Duration) {
	b.t.Helper()
	for passed := time.Duration(0); passed < d; passed += 5 * time.Second {
		if pass(5 * time.Second); b.MayDelete() {
			b.t.Fatalf("broker %d may delete after %v", b.config.Node, passed)
		}
	}
}

func TestCopyOfARunningClusterDeletesNothing(t *testing.T) {
	for _, age := range []time.Duration{0, testInterval, renewal - 5*time.Second} {
		run(t, func(t *testing.T, store *objstore.Memory, c *cluster, original *broker) {
			id := c.upload(store, "orders", 3)
			pass(age)
			drill := c.clone()
			copied := drill.start(1, store)
			copied.wantOurs()
			drill.apply(&metadata.RemoveTopicRecord{TopicID: id})
			copied.mustNotDelete(2 * settling)
			wantObjects(t, store, id, 5)
			original.wantNoAlarm()
		})
	}
}

func TestCopyOfARestartingClusterDeletesNothing(t *testing.T) {
	for down := 10 * time.Second; down < 5*time.Minute; down += 40 * time.Second {
		t.Run(fmt.Sprint(down), func(t *testing.T) {
			run(t, func(t *testing.T, store *objstore.Memory, c *cluster, original *broker) {
				id := c.upload(store, "orders", 3)
				original.Stop()
				drill := c.clone()
				copied := drill.start(1, store)
				drill.apply(&metadata.RemoveTopicRecord{TopicID: id})
				copied.mustNotDelete(down)
				original = c.start(1, store)
				copied.mustNotDelete(2 * settling)
				copied.wantFenced("a copy of this cluster")
				original.wantFenced("a copy of this cluster")

				original.claim(bucketclaim.Diverged)
				copied.mustNotDelete(settling)
				original.wantOurs()
				wantObjects(t, store, id, 5)
			})
		})
	}
}

// The renewal that the copy's metadata has is the original's, whenever it is written.
func TestCopyWithAnUnwrittenRenewalDeletesNothing(t *testing.T) {
	run(t, func(_ *testing.T, store *objstore.Memory, c *cluster, original *broker) {
		original.failing(objstore.OpCreate)
		pass(renewal)
		copied := c.clone().start(1, store)
		copied.wantOurs()
		original.store.SetHook(nil)
		copied.mustNotDelete(settling)
		original.wantNoAlarm()
	})
}

func TestRestartedClusterDeletesAfterItsProbation(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		outdated := c.clone()
		pass(renewal)
		b.Stop()
		b = c.start(1, store)
		b.mustNotDelete(3 * time.Minute)
		outdated.start(1, store).wantFenced("a copy of this cluster") // and too old to contest
		second := c.start(2, store)
		second.mustNotDelete(time.Minute)
		pass(2 * time.Minute)
		if !b.MayDelete() || !second.MayDelete() {
			t.Errorf("MayDelete = %v and %v", b.MayDelete(), second.MayDelete())
		}
	})
}

func TestBrokerThatJoinsARunningClusterSoonDeletes(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, _ *broker) {
		second := c.start(2, store)
		pass(renewal + testInterval)
		if !second.MayDelete() {
			t.Error("it may not delete")
		}
	})
}

func TestRestartOnAFullBucketSaysThatDeletionsWait(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		b.Stop()
		b = c.start(1, store)
		b.failing(objstore.OpCreate)
		b.mustNotDelete(settling)
		if err := b.CleanupProblem(); !strings.Contains(fmt.Sprint(err), "all deletions wait") {
			t.Errorf("CleanupProblem = %v", err)
		}
	})
}

func TestSideToKeepHoldsOnlyForAWhile(t *testing.T) {
	run(t, func(t *testing.T, _ *objstore.Memory, c *cluster, b *broker) {
		if _, err := b.Do(t.Context(), bucketclaim.Command{Claim: true, Keep: bucketclaim.KeepBucket}); err != nil {
			t.Fatal(err)
		}
		pass(2 * renewal)
		soon := c.owner().Keep
		pass(keepRenewals * renewal)
		if later := c.owner().Keep; soon != metadata.KeepBucket || later != metadata.KeepBoth {
			t.Errorf("the side is %v, and later %v", soon, later)
		}
	})
}
