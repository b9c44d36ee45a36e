package broker

import (
	"context"
	"io"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/storage/objstore"
)

func TestClientsShareAProbeOfTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objstore.Metered(objstore.NewMemory())
		p := newBucketProbe(store)
		var clients sync.WaitGroup
		for range 100 {
			clients.Go(func() {
				if found := p.problems(t.Context(), 1000); len(found) > 0 {
					t.Errorf("problems: %q", found)
				}
			})
		}
		clients.Wait()
		first := store.Stats()[objstore.OpGetRange].Requests
		time.Sleep(bucketProbePause)
		p.problems(t.Context(), 1000)
		if second := store.Stats()[objstore.OpGetRange].Requests; first != 1 || second != 2 {
			t.Errorf("%d probes for 100 clients, and %d after one more", first, second)
		}
	})
}

type hangingStore struct{ objstore.Store }

func (hangingStore) Put(ctx context.Context, _ string, _ *io.SectionReader, _ uint32) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestProbeOfAHangingBucketEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		found := newBucketProbe(hangingStore{objstore.NewMemory()}).problems(t.Context(), math.MaxInt64)
		if len(found) != 1 || !strings.Contains(found[0], "has not ended within 15s") {
			t.Errorf("problems: %q", found)
		}
	})
}
