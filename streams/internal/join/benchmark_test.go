package join_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/state"
)

// BenchmarkStreamJoin measures one record of a task with its store on disk, without a broker. Each
// side has a record every millisecond, over 100,000 keys, and half of the records find a partner.
func BenchmarkStreamJoin(b *testing.B) {
	const warmUp, commitEvery = 300_000, 100_000
	db, err := disk.Open(b.TempDir(), disk.Config{MemoryBytes: 64 << 20, Logger: slog.New(slog.DiscardHandler)})
	must(b, err)
	defer db.Close()
	c := newCluster(b, streamJoin(join.Inner, streams.Within(50*time.Second)), map[string]int32{"left": 1, "right": 1},
		func(store string) state.Backend { return db.Backend(store, 0) })
	results := 0
	c.onOutput = func(*kgo.Record) { results++ }

	w, rng, value := c.workers[0], rand.New(rand.NewPCG(1, 0)), []byte(strings.Repeat("v", 100))
	var interrupt atomic.Bool
	sent := 0
	next := func() {
		key := fmt.Appendf(nil, "key-%d", rng.IntN(100_000))
		w.task.Inputs()[sent%2].Add(&kgo.Record{Key: key, Value: value, Timestamp: time.UnixMilli(int64(sent / 2))})
		_, err := w.task.Process(&interrupt)
		must(b, err)
		if sent++; sent%commitEvery == 0 {
			c.commit(w, c.config.Budget.Share())
		}
	}
	for range warmUp {
		next()
	}
	results = 0
	b.ReportAllocs()
	for b.Loop() {
		next()
	}
	b.ReportMetric(float64(results)/float64(b.N), "results/op")
}
