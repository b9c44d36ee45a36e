//go:build manual

package postgres

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestStreamThatIsBehindHasPriority(t *testing.T) {
	k := newTask(t, fourRows, "snapshot.mode", "no_data", "max.batch.size", "1")
	k.catchUp()
	for range 20 {
		k.exec("UPDATE t SET v = v + 1 WHERE id = 10")
	}
	k.request("public.t")
	if k.finish(); slices.IndexFunc(k.stored, incremental) != 20 {
		t.Errorf("got %q", events(k.stored))
	}
}

// The copy starts empty, so only the snapshot can give it the large values.
func TestSnapshotUnderWritesAndCrashes(t *testing.T) {
	const rows = 400
	k := newTask(t, documents+fmt.Sprintf("INSERT INTO t SELECT i, 0, repeat('x', 3000 + i) FROM generate_series(2, %d) i", rows),
		"incremental.snapshot.chunk.size", "16")
	k.catchUp()
	k.exec("ALTER PUBLICATION dbz_publication ADD TABLE t")
	var stop atomic.Bool
	var writers sync.WaitGroup
	for seed := range uint64(3) {
		conn, random := shared.Connect(t, k.name), rand.New(rand.NewPCG(seed, 0))
		statements := []string{
			"UPDATE t SET n = n + 1 WHERE id IN (%d, -%d)",
			"UPDATE t SET id = %d WHERE id = %d",
			"DELETE FROM t WHERE id = %d AND %d %% 4 = 0",
			"INSERT INTO t VALUES (%d, 0, repeat('y', 3000 + %d)) ON CONFLICT (id) DO UPDATE SET body = excluded.body",
		}
		writers.Go(func() {
			_, _ = conn.Exec(t.Context(), "SET synchronous_commit = "+[]string{"on", "off"}[seed%2])
			for n := 0; n < 1500 && !stop.Load(); n++ {
				// A statement that meets a key that is taken changes nothing.
				_, _ = conn.Exec(t.Context(), fmt.Sprintf(statements[random.IntN(len(statements))], random.IntN(rows), random.IntN(rows)))
			}
		})
	}
	var polls int
	k.pollUntil("the snapshot", func() bool {
		done := len(k.progress()) == 1 && k.progress()[0].State == connect.SnapshotDone
		if polls++; polls%7 == 0 && !done {
			k.crash()
		}
		return done
	})
	stop.Store(true)
	writers.Wait()
	k.exec("UPDATE t SET n = 0 WHERE id = (SELECT min(id) FROM t)") // flushes the log
	k.finish()
	want := map[any]int{}
	result, _ := k.conn.Query(t.Context(), "SELECT id, length(body) FROM t")
	for result.Next() {
		values, _ := result.Values()
		want[values[0]] = int(values[1].(int32))
	}
	if got := k.bodies(); result.Err() != nil || len(want) == 0 || !maps.Equal(got, want) {
		t.Errorf("the copy has\n%v, and the table\n%v (%v)", got, want, result.Err())
	}
}
