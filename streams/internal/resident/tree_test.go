package resident

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The keys share long prefixes, are prefixes of each other, and have the zeros that pad a head.
func TestTreeOrdersSimilarKeys(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 1))
		tree, model := newTree(newPool(64<<20)), map[string][]byte{}
		for i := range 20_000 {
			key := bytes.Repeat([]byte{'k'}, 1+random.IntN(3)*25)
			for range random.IntN(9) {
				key = append(key, "\x00\x01\xff"[random.IntN(3)])
			}
			if got := tree.get(key); !bytes.Equal(got, model[string(key)]) {
				t.Fatalf("seed %d: key %q has %d bytes, want %d", seed, key, len(got), len(model[string(key)]))
			}
			if random.IntN(20_000) < i {
				tree.put(key, nil)
				delete(model, string(key))
			} else {
				model[string(key)] = bytes.Repeat([]byte{byte(i)}, 1+random.IntN(10<<seed))
				tree.put(key, model[string(key)])
			}
			if i%3000 == 0 {
				tree.markSaved()
			}
		}
		var keys []string
		tree.scan(nil, nil, func(key, _ []byte) bool {
			keys = append(keys, string(key))
			return true
		})
		if !slices.Equal(keys, slices.Sorted(maps.Keys(model))) {
			t.Errorf("seed %d: a scan finds %d keys, and not the %d of the model in order", seed, len(keys), len(model))
		}
		tree.pages.release()
	}
}

func TestPagesStayFullWhileKeysComeAndGo(t *testing.T) {
	const live = 20_000
	random := rand.New(rand.NewPCG(1, 1))
	tree := newTree(newPool(64 << 20))
	defer tree.pages.release()
	keys, value := make([][]byte, live), make([]byte, 100)
	for i := range 10 * live {
		if old := keys[i%live]; old != nil {
			tree.put(old, nil)
		}
		keys[i%live] = fmt.Appendf(nil, "%016x", random.Uint64())
		tree.put(keys[i%live], value)
	}
	if percent := 100 * live * spaceFor(keys[0], value) / (len(tree.leaves) * pageBytes); percent < 68 {
		t.Errorf("the pages are %d%% full", percent)
	}
}
