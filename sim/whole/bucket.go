package whole

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// lateMax is how long after its failure a write may take effect. The grace period must cover that.
const lateMax = grace / 2

// bucketFault is a way in which a bucket misbehaves.
type bucketFault string

const (
	bucketDown     bucketFault = "is down"
	bucketSlow     bucketFault = "is slow"
	bucketHangs    bucketFault = "hangs"
	bucketFlaky    bucketFault = "fails requests before their effect"
	bucketMute     bucketFault = "fails requests after their effect"
	bucketLate     bucketFault = "applies failed writes late"
	bucketCorrupts bucketFault = "corrupts reads"
	bucketReadOnly bucketFault = "takes no writes"
	bucketNoRanges bucketFault = "fails the reads of segments"
)

// faultyBucket is the bucket of a world, as each process sees it.
type faultyBucket struct {
	w       *bucketWorld
	objects *objstore.Memory
	watched objstore.Store // objects, or what stands in front of them

	mu struct {
		sync.Mutex
		rng       *rand.Rand
		faults    map[*node]timedFault
		ambushes  map[*node]*ambush
		corrupted bool

		noRewritesUntil time.Time
	}
}

type timedFault struct {
	kind  bucketFault
	until time.Time
}

// An ambush strikes just after a node has begun to write an object whose key has a suffix.
type ambush struct {
	suffix string
	after  time.Duration
	strike func()
}

func newFaultyBucket(w *bucketWorld, objects *objstore.Memory) *faultyBucket {
	b := &faultyBucket{w: w, objects: objects, watched: objects}
	b.mu.rng = w.random(4)
	b.mu.faults = map[*node]timedFault{}
	b.mu.ambushes = map[*node]*ambush{}
	return b
}

// storeOf returns the store of one process, which sends no request after that has ended.
func (b *faultyBucket) storeOf(l *life) objstore.Store {
	store := objstore.NewFaulty(b.watched)
	var hook func(objstore.Op, string) objstore.Fault
	hook = func(op objstore.Op, key string) objstore.Fault {
		if l.ctx.Err() != nil {
			return objstore.Fault{Err: context.Canceled}
		}
		fault, lasts := b.draw(l.node, op, key)
		switch {
		case fault.Hang:
			time.AfterFunc(lasts, func() { store.SetHook(hook) }) // which fails the request
		case fault.Late:
			time.AfterFunc(fault.Delay+lasts, func() { b.w.coverage[coveredLateWrites].Add(int64(store.ApplyLate())) })
		}
		return fault
	}
	store.SetHook(hook)
	return store
}

// draw decides what happens to a request, and how long it hangs or how late it is applied.
func (b *faultyBucket) draw(n *node, op objstore.Op, key string) (f objstore.Fault, lasts time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	rng := b.mu.rng
	writes := op == objstore.OpPut || op == objstore.OpCreate
	if a := b.mu.ambushes[n]; a != nil && writes && strings.HasSuffix(key, a.suffix) {
		delete(b.mu.ambushes, n)
		time.AfterFunc(a.after, a.strike)
	}
	f.Delay = between(rng, time.Millisecond, 5*time.Millisecond)
	active := b.mu.faults[n]
	lasts = time.Until(active.until)
	sometimes := rng.IntN(3) == 0
	switch kind := active.kind; {
	case writes && time.Now().Before(b.mu.noRewritesUntil) && b.hasSameBase(key):
		f.Err = objstore.ErrInjected
	case lasts <= 0:
	case kind == bucketDown, kind == bucketFlaky && sometimes, kind == bucketReadOnly && writes, kind == bucketNoRanges && op == objstore.OpGetRange:
		f.Err = objstore.ErrInjected
	case kind == bucketSlow:
		f.Delay = between(rng, 0, time.Second)
	case kind == bucketHangs && sometimes:
		f.Hang = true
		f.Applied = rng.IntN(2) == 0
	case kind == bucketMute && sometimes:
		f.Err = objstore.ErrInjected
		f.Applied = true
	case kind == bucketLate && sometimes:
		f.Err = objstore.ErrInjected
		f.Late = true
		lasts = between(rng, time.Millisecond, lateMax)
	case kind == bucketCorrupts && sometimes:
		f.Corrupt = rng.IntN(2) == 0
		f.Short = !f.Corrupt
		b.mu.corrupted = true
	}
	return f, lasts
}

// hasSameBase reports whether key is that of a segment, and another begins at the same offset.
func (b *faultyBucket) hasSameBase(key string) bool {
	base, _, _ := strings.Cut(key, "-")
	return strings.HasSuffix(key, bucket.SegmentSuffix) && len(b.objects.Objects(base)) > 0
}

// fail makes the bucket misbehave towards nodes for a while.
func (b *faultyBucket) fail(kind bucketFault, lasting time.Duration, nodes ...*node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range nodes {
		b.w.trace.add("%s: the bucket %s for %v", n.host, kind, lasting.Round(time.Millisecond))
		b.mu.faults[n] = timedFault{kind: kind, until: time.Now().Add(lasting)}
	}
}

// refuseRewrites holds up the compaction of remote logs, while uploads and local compaction go on.
func (b *faultyBucket) refuseRewrites(lasting time.Duration) {
	b.w.trace.add("the bucket refuses to replace segments for %v", lasting)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.noRewritesUntil = time.Now().Add(lasting)
}

func (b *faultyBucket) setAmbush(n *node, a *ambush) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.ambushes[n] = a
}

func (b *faultyBucket) heal() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.mu.faults)
	clear(b.mu.ambushes)
}

func (b *faultyBucket) hasCorrupted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.corrupted
}
