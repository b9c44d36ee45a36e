package state

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func open(t *testing.T, backend Backend, budget *Budget) *Store {
	t.Helper()
	s, err := Open(backend, budget)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func commit(t *testing.T, s *Store) []Pair {
	t.Helper()
	writes := s.Flush()
	if err := s.Commit(writes, nil); err != nil {
		t.Fatal(err)
	}
	return writes
}

func scanned(r Reader, from, to string) (pairs []string) {
	for key, value := range r.Scan([]byte(from), []byte(to)) {
		pairs = append(pairs, string(key)+"="+string(value))
	}
	return pairs
}

func expected(model map[string]string, from, to string) (pairs []string) {
	for _, key := range slices.Sorted(maps.Keys(model)) {
		if from <= key && key < to {
			pairs = append(pairs, key+"="+model[key])
		}
	}
	return pairs
}

// The store must read like a map through writes, commits, evictions and rollbacks. The backend and
// the changelog must hold exactly what was committed.
func TestStoreAgainstAMap(t *testing.T) {
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		backend, budget := new(Memory), NewBudget(1<<rng.IntN(24))
		s := open(t, backend, budget)
		live, committed := map[string]string{}, map[string]string{}
		var changelog []Pair
		keys := 5 + rng.IntN(600)
		randomKey := func() string { return fmt.Sprint("k", rng.IntN(keys)) }
		for i := range 1500 {
			key := randomKey()
			switch n := rng.IntN(100); {
			case n < 30:
				live[key] = fmt.Sprint(i)
				s.Put([]byte(key), []byte(live[key]))
			case n < 50:
				live[key] = fmt.Sprint(i)
				s.Set(s.Entry([]byte(key)), []byte(live[key]))
			case n < 65:
				delete(live, key)
				s.Put([]byte(key), nil)
			case n < 88:
				if got := s.Get([]byte(key)); string(got) != live[key] {
					t.Fatalf("seed %d, step %d: Get(%s) = %q, want %q", seed, i, key, got, live[key])
				}
			case n < 95:
				to := randomKey()
				if got, want := scanned(s, key, to), expected(live, key, to); !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d: Scan(%s, %s) = %v, want %v", seed, i, key, to, got, want)
				}
			case n < 99:
				changelog = append(changelog, commit(t, s)...)
				committed = maps.Clone(live)
				s.Trim(budget.Share())
			default:
				s.Close()
				s, live = open(t, backend, budget), maps.Clone(committed)
			}
		}
		replayed := new(Memory)
		if err := replayed.Apply(changelog, nil); err != nil {
			t.Fatal(err)
		}
		for name, b := range map[string]Backend{"backend": backend, "changelog": replayed} {
			if got, want := scanned(View{b}, "k", "l"), expected(committed, "k", "l"); !slices.Equal(got, want) {
				t.Fatalf("seed %d: the %s has %v, want %v", seed, name, got, want)
			}
		}
		if s.Close(); budget.Used() != 0 {
			t.Fatalf("seed %d: %d bytes are charged after Close", seed, budget.Used())
		}
	}
}

func TestScanSeesWritesOfItsLoop(t *testing.T) {
	for _, evicted := range []bool{false, true} {
		s := open(t, new(Memory), NewBudget(0))
		for _, key := range []string{"a", "b", "c"} {
			s.Put([]byte(key), []byte("old"))
		}
		if commit(t, s); evicted {
			s.Trim(0)
		}
		var got []string
		for key, value := range s.Scan(nil, nil) {
			got = append(got, string(key)+"="+string(value))
			s.Put([]byte("b"), nil)
			s.Put([]byte("c"), []byte("new"))
		}
		if want := []string{"a=old", "c=new"}; !slices.Equal(got, want) {
			t.Errorf("evicted %t: got %v, want %v", evicted, got, want)
		}
	}
}

func TestFlushHasOneWriteForEachKey(t *testing.T) {
	s := open(t, new(Memory), NewBudget(1<<20))
	s.Put([]byte("kept"), []byte("1"))
	s.Put([]byte("kept"), []byte("2"))
	s.Put([]byte("brief"), []byte("1"))
	s.Put([]byte("brief"), nil)
	if writes := commit(t, s); len(writes) != 1 || string(writes[0].Value) != "2" {
		t.Errorf("writes are %q, want only kept=2", writes)
	}
}

func TestTimeIsCommittedWithTheStore(t *testing.T) {
	backend, budget := new(Memory), NewBudget(1<<20)
	s := open(t, backend, budget)
	s.Advance(7)
	s.Advance(5)
	commit(t, s)
	s.Advance(9)
	s.Close()
	if got := open(t, backend, budget).Time(); got != 7 {
		t.Errorf("time is %d after a rollback, want 7", got)
	}
}

func TestTrimKeepsTheBudgetAndTheHotKeys(t *testing.T) {
	backend, budget := &counting{}, NewBudget(100*entryOverhead)
	s := open(t, backend, budget)
	for i := range 2000 {
		s.Put(fmt.Append(nil, "cold", i), []byte("v"))
		s.Get([]byte("hot"))
		if budget.Full() {
			commit(t, s)
			if s.Trim(budget.Share()); budget.Used() > 75*entryOverhead {
				t.Fatalf("%d bytes are in use after a trim", budget.Used())
			}
		}
	}
	// One read for the clock, and one for the hot key once the cache has lost an entry.
	if backend.gets != 2 {
		t.Errorf("the backend had %d reads, want 2", backend.gets)
	}
}

func TestAStoreThatFitsIsNeverRead(t *testing.T) {
	backend, budget := &counting{}, NewBudget(100*entryOverhead)
	s := open(t, backend, budget)
	for i := range 80 {
		s.Put([]byte{SpaceOperator, byte(i)}, []byte("v"))
	}
	commit(t, s)
	s.Trim(budget.Share())
	before := backend.gets
	s.Get([]byte("absent"))
	if backend.gets != before {
		t.Errorf("a store that fills %d of %d bytes was read from its backend", budget.Used(), 100*entryOverhead)
	}
}

type counting struct {
	Memory
	gets int
	err  error
}

func (c *counting) Get(key []byte) ([]byte, error) {
	c.gets++
	value, _ := c.Memory.Get(key)
	return value, c.err
}

func TestFailedReadIsAFailure(t *testing.T) {
	backend := &counting{}
	s := open(t, backend, NewBudget(0))
	s.Put([]byte("a"), []byte("1"))
	commit(t, s)
	s.Trim(0)
	backend.err = errors.New("bad sector")
	if err := Catch(func() { s.Get([]byte("a")) }); err != backend.err {
		t.Errorf("got %v, want the backend's error", err)
	}
}

func TestTimersFireInOrder(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		backend, budget := new(Memory), NewBudget(0)
		s := open(t, backend, budget)
		timers := NewTimers(s, SpaceTimers)
		model := map[string]bool{}
		name := func(ms int64, key []byte) string { return fmt.Sprintf("%05d %s", ms+1000, key) }
		change := func(now int64) {
			ms, key := now+rng.Int64N(60)-20, []byte{byte('a' + rng.IntN(3))}
			if model[name(ms, key)] = rng.IntN(3) > 0; model[name(ms, key)] {
				timers.Set(ms, key)
			} else {
				timers.Cancel(ms, key)
				delete(model, name(ms, key))
			}
		}
		for now := int64(0); now < 500; now += rng.Int64N(20) {
			for range rng.IntN(30) {
				change(now)
			}
			timers.Fire(now, func(ms int64, key []byte) {
				if first := slices.Min(slices.Collect(maps.Keys(model))); first != name(ms, key) || ms > now {
					t.Fatalf("seed %d: %s fired at %d, and the first is %s", seed, name(ms, key), now, first)
				}
				if delete(model, name(ms, key)); rng.IntN(3) == 0 {
					change(now)
				}
			})
			for left := range model {
				if left < name(now+1, nil) {
					t.Fatalf("seed %d: %s did not fire at %d", seed, left, now)
				}
			}
			if rng.IntN(4) == 0 {
				commit(t, s)
				s.Close()
				s = open(t, backend, budget)
				timers = NewTimers(s, SpaceTimers)
			}
		}
	}
}

func TestTimersSurviveAPanic(t *testing.T) {
	timers := NewTimers(open(t, new(Memory), NewBudget(1<<20)), SpaceTimers)
	timers.Set(1, []byte("bad"))
	timers.Set(1, []byte("good"))
	var fired []string
	for range 2 {
		_ = Catch(func() {
			timers.Fire(1, func(_ int64, key []byte) {
				fired = append(fired, string(key))
				panic(Failure{})
			})
		})
	}
	if want := []string{"bad", "good"}; !slices.Equal(fired, want) {
		t.Errorf("fired %v, want %v", fired, want)
	}
}
