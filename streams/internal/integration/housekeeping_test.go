package integration

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestRepartitionTopicIsPurged(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.produceKeys(keys)
		e.start(func(b *streams.Builder) { streams.From(b, in).Repartition("again", 1).To(out) })
		e.output("out").awaitValues(keys)
		start := func(topic string) int64 {
			offsets, err := e.Admin.ListStartOffsets(t.Context(), topic)
			e.Must(err)
			return offsets[topic][0].Offset
		}
		wait.NoError(e, func() error {
			n := start("app-again-repartition")
			return expect(n == keys, "the repartition topic starts at %d, want %d", n, keys)
		})
		if n := start("in"); n != 0 {
			t.Errorf("the user's topic starts at %d", n)
		}
	})
}

func TestStateOfATaskThatLeftIsDropped(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		a := e.start(count())
		e.output("out").awaitCounts(keys, 1)
		e.start(count())
		kept := a.awaitTasks(1, 0)
		a.awaitLog("dropped the state")
		a.stop()

		db, err := disk.Open(a.dir, disk.Config{MemoryBytes: 4 << 20, Logger: discard})
		e.Must(err)
		defer db.Close()
		if got, err := db.Partitions(); !slices.Equal(got, []disk.Partition{{Store: "counts", Partition: kept[0]}}) {
			t.Errorf("the directory has %v (%v), want partition %d only", got, err, kept[0])
		}
	})
}
