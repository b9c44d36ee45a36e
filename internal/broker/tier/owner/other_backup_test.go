package owner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

func TestTheBackupOfAnotherClusterIsNeverClaimed(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, _ *cluster, _ *broker) {
		point := &bucket.Point{PointID: bucket.PointID{Number: 40, TimeMs: 1}, ClusterID: "a"}
		owned, unowned := copyOf(store), objstore.NewMemory()
		for state, store := range map[string]*objstore.Memory{bucketclaim.OtherCluster: owned, bucketclaim.Unowned: unowned} {
			objects := bucket.New(store, 0)
			if err := objects.PutPoint(t.Context(), point); err != nil {
				t.Fatal(err)
			}
			b := newCluster(t, "b").start(1, store)
			pass(time.Minute)
			_, err := b.Do(t.Context(), bucketclaim.Command{Claim: true})
			if !strings.Contains(fmt.Sprint(err), "has the backup of cluster a") || b.Check() == nil {
				t.Errorf("%s: the claim has returned %v, and the check %v", state, err, b.Check())
			}
		}
		if err := bucket.New(owned, 0).DeletePoints(t.Context(), []bucket.PointID{point.PointID}); err != nil {
			t.Fatal(err)
		}
		newCluster(t, "c").start(1, owned).claim(bucketclaim.OtherCluster)
	})
}
