package join

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/moldau/moldau/streams/internal/state"
)

type countedScans struct {
	state.Memory
	scans int
}

func (c *countedScans) Scan(from, to []byte, visit func(key, value []byte) bool) error {
	c.scans++
	return c.Memory.Scan(from, to, visit)
}

func TestBufferFindsEveryPartnerAndSkipsMostOtherSearches(t *testing.T) {
	const keep, records = 4000, 60_000
	random := rand.New(rand.NewPCG(1, 1))
	backend, budget := new(countedScans), state.NewBudget(1<<20)
	var store *state.Store
	var b *buffer
	times := map[string][]int64{}
	for now := range int64(records) {
		if now%20_100 == 0 {
			store, b = reopen(t, store, b, backend, budget, keep)
		}
		key, s := fmt.Append(nil, random.IntN(10_000)), side(random.IntN(2))
		store.Advance(now)
		b.add(key, s, now, []byte("v"))
		times[fmt.Sprint(s, key)] = append(times[fmt.Sprint(s, key)], now)

		got, want := 0, 0
		for range b.between(key, s.other(), now-keep/2, now) {
			got++
		}
		for _, ms := range times[fmt.Sprint(s.other(), key)] {
			if ms >= now-keep/2 {
				want++
			}
		}
		if got != want {
			t.Fatalf("the record at %d has %d partners, want %d", now, got, want)
		}
	}
	if backend.scans > records/2 {
		t.Errorf("%d records took %d scans", records, backend.scans)
	}
	if store.Close(); budget.Reserved() != 0 {
		t.Errorf("%d bytes are reserved after Close", budget.Reserved())
	}
}

// reopen commits and closes a store, unless that is nil, and opens it again.
func reopen(t *testing.T, store *state.Store, b *buffer, backend state.Backend, budget *state.Budget, keep int64) (*state.Store, *buffer) {
	t.Helper()
	if store != nil {
		b.save()
		if err := store.Commit(store.Flush(), nil); err != nil {
			t.Fatal(err)
		}
		store.Close()
	}
	store, err := state.Open(backend, budget)
	if err != nil {
		t.Fatal(err)
	}
	return store, newBuffer(store, [2]int64{keep, keep})
}
