package disk

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/moldau/moldau/streams/internal/state"
)

const memDir = "/state"

var quiet = Config{Logger: slog.New(slog.DiscardHandler)}

// noLock is for file systems in memory, which only one DB uses.
type noLock struct{}

func (noLock) acquire() error { return nil }
func (noLock) release() error { return nil }

func newMemFS(t *testing.T) *vfs.MemFS {
	fs := vfs.NewCrashableMem()
	check(t, fs.MkdirAll(memDir, 0o700))
	root, err := fs.OpenDir("/")
	check(t, err)
	check(t, errors.Join(root.Sync(), root.Close()))
	return fs
}

func openOn(t *testing.T, fs vfs.FS, cfg Config) *DB {
	t.Helper()
	d, err := open(fs, memDir, noLock{}, cfg)
	check(t, err)
	t.Cleanup(func() { d.Close() })
	return d
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pair(key, value string) []state.Pair {
	return []state.Pair{{Key: []byte(key), Value: []byte(value)}}
}

// scan returns up to limit pairs, as text.
func scan(t *testing.T, b state.Backend, from, to []byte, limit int) (pairs []string) {
	t.Helper()
	check(t, b.Scan(from, to, func(key, value []byte) bool {
		pairs = append(pairs, fmt.Sprintf("%x=%x", key, value))
		return len(pairs) != limit
	}))
	return pairs
}

// contentOf returns the checkpoint and all pairs.
func contentOf(t *testing.T, b state.Backend) []string {
	t.Helper()
	checkpoint, err := b.Checkpoint()
	check(t, err)
	return append(scan(t, b, nil, nil, -1), fmt.Sprintf("checkpoint %x, nil %v", checkpoint, checkpoint == nil))
}

func randomKey(rng *rand.Rand) []byte {
	key := make([]byte, rng.IntN(4))
	for i := range key {
		key[i] = []byte{0, 1, 0x7f, 0x80, 0xff}[rng.IntN(5)]
	}
	return key
}

func randomWrites(rng *rand.Rand) []state.Pair {
	writes := make([]state.Pair, rng.IntN(12))
	for i := range writes {
		if writes[i].Key = randomKey(rng); rng.IntN(4) > 0 {
			writes[i].Value = fmt.Append(nil, rng.Uint64())
		}
	}
	return writes
}

func TestAgreesWithMemory(t *testing.T) {
	rng, fs := rand.New(rand.NewPCG(1, 2)), newMemFS(t)
	d := openOn(t, fs, quiet)
	// The IDs in use straddle the point where they take a second byte.
	for i := range int32(124) {
		d.Backend("unwritten", i)
	}
	models := map[Partition]*state.Memory{}
	for step := range 3000 {
		p := Partition{[]string{"a", "ab", "b"}[rng.IntN(3)], rng.Int32N(3)}
		model := models[p]
		if model == nil {
			model = new(state.Memory)
		}
		b := d.Backend(p.Store, p.Partition)
		var got, want any
		switch n := rng.IntN(200); {
		case n < 80:
			writes, checkpoint := randomWrites(rng), fmt.Append(nil, step)
			check(t, errors.Join(b.Apply(writes, checkpoint), model.Apply(writes, checkpoint)))
			models[p] = model
		case n < 130:
			key := randomKey(rng)
			value, err := b.Get(key)
			check(t, err)
			got = value
			want, _ = model.Get(key)
		case n < 180:
			from, to, limit := randomKey(rng), randomKey(rng), 1+rng.IntN(20)
			got, want = scan(t, b, from, to, limit), scan(t, model, from, to, limit)
		case n < 194:
			got, want = contentOf(t, b), contentOf(t, model)
		case n < 196:
			check(t, d.Drop(p.Store, p.Partition))
			delete(models, p)
		case n < 199:
			check(t, d.current().flush())
		default:
			check(t, d.Close())
			d = openOn(t, fs, quiet)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("step %d, %v: got %v, want %v", step, p, got, want)
		}
		partitions, err := d.Partitions()
		check(t, err)
		if len(partitions) != len(models) || slices.ContainsFunc(partitions, func(p Partition) bool { return models[p] == nil }) {
			t.Fatalf("step %d: partitions %v, want those of %v", step, partitions, models)
		}
	}
}

func TestBackendsFailOnceTheyAreGone(t *testing.T) {
	for want, end := range map[error]func(*DB) error{
		errClosed:  (*DB).Close,
		errWiped:   (*DB).Wipe,
		errDropped: func(d *DB) error { return d.Drop("s", 0) },
	} {
		d := openOn(t, newMemFS(t), quiet)
		b := d.Backend("s", 0)
		check(t, b.Apply(pair("k", "v"), []byte("1")))
		// Each call runs in a loop while the backend goes away, and until it notices.
		var calls sync.WaitGroup
		for name, call := range map[string]func() error{
			"Get":        func() error { _, err := b.Get([]byte("k")); return err },
			"Scan":       func() error { return b.Scan(nil, nil, func(_, _ []byte) bool { return true }) },
			"Apply":      func() error { return b.Apply(pair("k", "v"), []byte("2")) },
			"Checkpoint": func() error { _, err := b.Checkpoint(); return err },
		} {
			calls.Go(func() {
				err := call()
				for err == nil {
					err = call()
				}
				if err != want {
					t.Errorf("%s returned %v, want %v", name, err, want)
				}
			})
		}
		check(t, end(d))
		calls.Wait()
		if want == errClosed {
			_, err := d.Backend("other", 0).Get(nil)
			if got := []error{err, d.Drop("s", 0), d.Wipe(), d.Close()}; !slices.Equal(got, []error{want, want, want, nil}) {
				t.Errorf("after Close: %v", got)
			}
		} else if got := contentOf(t, d.Backend("s", 0)); !slices.Equal(got, contentOf(t, new(state.Memory))) {
			t.Errorf("%v: a new backend has %v", want, got)
		}
	}
}

func TestPanicOfAVisitorIsNoDamage(t *testing.T) {
	d := openOn(t, newMemFS(t), quiet)
	b := d.Backend("s", 0)
	check(t, b.Apply(pair("k", "v"), nil))
	func() {
		defer func() {
			if r := recover(); r != "mine" {
				t.Errorf("recovered %v", r)
			}
		}()
		b.Scan(nil, nil, func(_, _ []byte) bool { panic("mine") })
	}()
	check(t, d.Close())
}

func TestMemoryStaysWithinTheLimit(t *testing.T) {
	const limit = 4 << 20
	d := openOn(t, newMemFS(t), Config{MemoryBytes: limit, Logger: quiet.Logger})
	b, value := d.Backend("s", 0), bytes.Repeat([]byte("v"), 2000)
	key := func(i int) []byte { return fmt.Append(nil, i*7919%10007) }
	var most int64
	for i := range 5 * limit / len(value) {
		check(t, b.Apply([]state.Pair{{Key: key(i), Value: value}}, nil))
		if got, err := b.Get(key(i / 2)); !bytes.Equal(got, value) {
			t.Fatalf("key %d: %d bytes, %v", i/2, len(got), err)
		}
		if i%50 == 0 {
			m := d.current().(*engine).db.Metrics()
			most = max(most, m.BlockCache.Size+int64(m.MemTable.Size+m.MemTable.ZombieSize))
		}
	}
	if most > limit || most < limit/2 {
		t.Errorf("used at most %d bytes of %d", most, limit)
	}
}

func BenchmarkBackend(b *testing.B) {
	const keys, batch = 1_000_000, 10_000
	d, err := Open(b.TempDir(), Config{MemoryBytes: 64 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer d.Close()
	backend, value := d.Backend("s", 0), make([]byte, 16)
	key := func(i int) []byte { return fmt.Appendf(nil, "key-%07d", i*7919%keys) }
	var writes []state.Pair
	write := func(i int) (err error) {
		if writes = append(writes, state.Pair{Key: key(i), Value: value}); len(writes) == batch {
			err, writes = backend.Apply(writes, nil), writes[:0]
		}
		return err
	}
	for i := range keys {
		if err := write(i); err != nil {
			b.Fatal(err)
		}
	}
	run := func(name string, op func(i int) error) {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if err := op(i); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("Get", func(i int) error { _, err := backend.Get(key(i)); return err })
	run("GetMissing", func(i int) error { _, err := backend.Get(append(key(i), 0)); return err })
	run("ScanOne", func(i int) error { return backend.Scan(key(i), nil, func(_, _ []byte) bool { return false }) })
	run("Write", write)
}
