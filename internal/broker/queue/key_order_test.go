package queue

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// keyedBatch returns a batch of n records with random keys.
func keyedBatch(rng *rand.Rand, base ids.Offset, n int, keys uint64) (*Batch, []Entry) {
	entries := make([]Entry, n)
	for i := range entries {
		offset := base + ids.Offset(i)
		entries[i] = Entry{First: offset, Last: offset, Keyed: true, Key: rng.Uint64N(keys)}
	}
	return &Batch{Base: base, Next: base + ids.Offset(n), Bytes: 1000}, entries
}

// deliveries returns what a seeded member gets if records are admitted in portions of a given size.
func deliveries(t *testing.T, seed uint64, portion int) (got []Range) {
	rng := rand.New(rand.NewPCG(seed, 0))
	policy := testPolicy()
	policy.WaitingMax = 300
	policy.Backoff = []time.Duration{0, 2 * time.Second}
	c := NewCore(policy, share.State{})
	keys := uint64(4) << rng.IntN(12)
	for step := range 50 {
		now := epoch.Add(time.Duration(step) * time.Second)
		c.Tick(now)
		batch, entries := keyedBatch(rng, c.End(), 1+rng.IntN(200), keys)
		entries[rng.IntN(len(entries))].NotBefore = now.Add(5 * time.Second)
		entries[rng.IntN(len(entries))].Keyed = false
		for some := range slices.Chunk(entries, portion) {
			if !c.Admit(batch, some, now) {
				break
			}
		}
		c.Trim(c.Start() + ids.Offset(rng.IntN(3)))
		plan := c.Plan(Limits{Records: 1 + rng.IntN(300), Bytes: 1 << 20, Exact: rng.IntN(2) == 0}, math.MaxInt64)
		for _, r := range c.Acquire(&plan, "a", now) {
			got = append(got, r)
			middle := r.First + ids.Offset(rng.Int64N(int64(r.Last-r.First+1)))
			acks := []Ack{{First: r.First, Last: middle, Type: Accept + AckType(rng.IntN(4))}, {First: middle + 1, Last: r.Last, Type: Accept}}
			if err := c.Acknowledge("a", acks, now); err != nil {
				t.Fatal(err)
			}
		}
		c.TakeWrite(now)
		c.Written(now)
	}
	return got
}

// Records that are admitted one by one share no run.
func TestSharedRunsChangeNoDelivery(t *testing.T) {
	for seed := range uint64(40) {
		if got, want := deliveries(t, seed, entriesMax), deliveries(t, seed, 1); !slices.Equal(got, want) {
			t.Fatalf("seed %d: delivered %v, want %v", seed, got, want)
		}
	}
}

// BenchmarkKeyOrder takes each record through the core. With few keys, most wait for another.
func BenchmarkKeyOrder(b *testing.B) {
	for _, keys := range []uint64{100, 10_000, 1_000_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			rng := rand.New(rand.NewPCG(1, 0))
			c := NewCore(testPolicy(), share.State{})
			for c.stats.Accepted < int64(b.N) {
				for c.Wants(c.policy.LocksMax) {
					batch, entries := keyedBatch(rng, c.End(), 140, keys)
					c.Admit(batch, entries, epoch)
				}
				for _, r := range take(c, Limits{Records: 500, Bytes: 1 << 20}) {
					if err := c.Acknowledge("a", []Ack{{First: r.First, Last: r.Last, Type: Accept}}, epoch); err != nil {
						b.Fatal(err)
					}
				}
				c.TakeWrite(epoch)
				c.Written(epoch)
			}
		})
	}
}
