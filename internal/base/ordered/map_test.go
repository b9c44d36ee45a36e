package ordered

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Each generation is a changed copy of the one before, and all must keep their own entries.
func TestCopiesAgreeWithTheirModels(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	generations := []Map[int]{{}}
	models := []map[string]int{{}}
	for i := range 50 {
		m, model := generations[i].Copy(), maps.Clone(models[i])
		for range 40 {
			key := fmt.Sprint(random.IntN(500))
			if _, had := model[key]; random.IntN(3) == 0 {
				if m.Delete(key) != had {
					t.Fatalf("Delete(%q) does not return %v", key, had)
				}
				delete(model, key)
				continue
			}
			m.Set(key, i)
			model[key] = i
		}
		generations, models = append(generations, m), append(models, model)
	}
	for i, m := range generations {
		checkModel(t, m, models[i])
	}
}

func checkModel(t *testing.T, m Map[int], model map[string]int) {
	t.Helper()
	if got := maps.Collect(m.Scan); m.Len() != len(model) || !maps.Equal(got, model) {
		t.Fatalf("the map has %d keys and %v, want %v", m.Len(), got, model)
	}
	for _, key := range []string{"", "250", "7"} {
		want, has := model[key]
		if got, found := m.Get(key); got != want || found != has {
			t.Fatalf("Get(%q) = %d, %v, want %d, %v", key, got, found, want, has)
		}
		var ascending []string
		m.Ascend(key, func(k string, _ int) bool {
			ascending = append(ascending, k)
			return true
		})
		from := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(k string) bool { return k < key })
		if !slices.Equal(ascending, from) {
			t.Fatalf("Ascend(%q) yields %q, want %q", key, ascending, from)
		}
	}
}
