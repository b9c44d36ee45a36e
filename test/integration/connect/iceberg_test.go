package connect_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/iceberg/columns"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/test/harness/virtual"
)

const twoTables = tablesSetting + "=db.t,db.u"

func TestIcebergPauseCommitsWithinTheInterval(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := emptyLakeSite(t)
		s.send("a")
		s.configure(intervalSetting + "=3600000")
		s.worker.awaitTasks("c", func(t rest.TaskStatus) bool { return t.Progress.Records == 1 })
		s.whilePaused(func() { s.await("a") })
	})
}

func TestIcebergBadRecordStopsAfterTheOnesBeforeIt(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := emptyLakeSite(t)
		s.send("a")
		s.produce("b", []byte(`{"v":"b","n":"many"}`))
		s.send("c")
		s.configure(columns.TypesSetting + "=n:long")
		s.awaitFailure("the record at offset 1")
		s.Has("v", "a")
		s.configure(columns.TypesSetting+"=n:long", "errors.tolerance=all")
		s.await("a", "c")
	})
}

func TestIcebergDroppedTableStopsAnIdleSink(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t, twoTables)
		s.Drop()
		s.follow(s.awaitFailure("db.t: it was dropped"), "To fill")
		s.send("b")
		s.await("a", "b")
		s.table("u").await("a", "b")
	})
}

func TestIcebergTableThatWasReplacedDuringAPause(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		s.whilePaused(func() {
			old := s.Load()
			const codec = "write.parquet.compression-codec"
			properties := map[string]string{codec: old.Properties[codec]}
			s.Drop()
			s.cluster.ok(s.Catalog.Create(t.Context(), s.Name, table.Definition{Schema: old.Schema(), Spec: old.Spec(), Properties: properties}))
			s.cluster.ok(s.cluster.Admin.DeleteGroup(t.Context(), "connect-c"))
			s.send("b")
		})
		s.follow(s.awaitFailure("it was replaced"), "To fill")
		s.await("a", "b")
	})
}

func TestIcebergDroppedTableThatRecordsHaveNamed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := emptyLakeSite(t)
		s.send("db.t", "db.u")
		s.configure(tablesSetting+"=", dynamicSetting+"=true", routeSetting+"=v")
		s.awaitOffset(2)
		s.whilePaused(s.Drop)
		s.follow(s.awaitFailure("it was dropped"), "To fill")
		s.awaitOffset(2)
		s.Has("v", "db.t")
		s.table("u").Has("v", "db.u")
	})
}

func TestIcebergWarehouseFromABackup(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		backup, dir := t.TempDir(), filepath.Join(s.Dir, "db")
		s.Must(os.CopyFS(backup, os.DirFS(dir)))
		s.send("b")
		s.awaitOffset(2)
		s.whilePaused(func() {
			s.Must(os.RemoveAll(dir))
			s.Must(os.CopyFS(dir, os.DirFS(backup)))
		})
		s.follow(s.awaitFailure("as after a restore"), "To write them again")
		s.await("a", "b")
	})
}

func TestIcebergWaysOutOfARollback(t *testing.T) {
	for advice, want := range map[string][]string{"To write them again": {"a", "b", "c"}, "To go on without": {"a", "c"}} {
		t.Run(advice, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				s := newLakeSite(t, twoTables)
				early := s.Head()
				s.send("b")
				s.awaitOffset(2)
				s.RollBack(early)
				s.send("c")
				s.follow(s.awaitFailure("rolled back"), advice)
				s.await(want...)
				s.table("u").await("a", "b", "c")
			})
		})
	}
}

func TestIcebergRecreatedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		s.whilePaused(func() {
			s.cluster.recreate("in")
			s.send("b", "c")
		})
		s.follow(s.awaitFailure("an earlier topic"), "To add")
		s.await("a", "b", "c")
	})
}

func TestIcebergRecordsThatRetentionTookFirst(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		s.whilePaused(func() {
			s.send("b", "c")
			s.cluster.trim("in", 2)
		})
		s.follow(s.awaitFailure("offsets 1 to 1 were deleted"), "To accept")
		s.await("a", "c")
	})
}

func TestIcebergTableWithFewRecordsOutlastsRetention(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t, twoTables, routeSetting+"=v", "iceberg.table.db.t.route-regex=a", "iceberg.table.db.u.route-regex=[b-z]")
		s.send("b", "c", "d")
		s.awaitOffset(4)
		s.cluster.trim("in", 3)
		s.table("u").Drop()
		s.follow(s.awaitFailure("it was dropped"), "To fill")
		s.send("a")
		s.await("a", "a")
		s.table("u").await("d")
	})
}

func TestIcebergResetForOneTableHidesNoGapOfAnother(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t, twoTables)
		s.whilePaused(func() {
			s.Drop()
			s.send("b", "c")
			s.cluster.trim("in", 2)
		})
		s.follow(s.awaitFailure("it was dropped"), "To fill")
		s.follow(s.awaitFailure("offsets 1 to 1 were deleted"), "To accept")
		s.await("c")
		s.table("u").await("a", "c")
	})
}

func TestIcebergAddedTableIsFilledFromTheStart(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		s.send("b")
		s.awaitOffset(2)
		s.cluster.trim("in", 1)
		s.configure(twoTables)
		s.awaitNotice("before offset 1, which were deleted")
		s.send("c")
		s.table("u").await("b", "c")
		s.await("a", "b", "c")
	})
}

func TestIcebergAppendsBecomeUpsertsInANewTable(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		s.send("a", "b")
		s.awaitOffset(3)
		s.configure(upserting, tablesSetting+"=db.u")
		s.table("u").await("a", "b")
	})
}

func TestIcebergSecondConnectorWaitsForTheFirstToEnd(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		second := s.named("d")
		second.configure()
		second.awaitFailure(`connector "c" also writes`)
		s.call("DELETE", "", nil)
		second.awaitNotice("goes on where that has stopped")
		s.send("b")
		s.await("a", "b")
	})
}

func TestIcebergSecondConnectorWithItsOwnPositions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newLakeSite(t)
		s.named("d").configure(ledgerSetting + "=d")
		s.send("b")
		s.await("a", "a", "b", "b")
	})
}

func TestIcebergTombstonesThatExpiredDuringAPause(t *testing.T) {
	for advice, want := range map[string][]string{"To fill": {"b", "c"}, "To keep": {"a", "b", "c"}} {
		t.Run(advice, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				s := emptyLakeSite(t, embedded.Config("log.cleaner.backoff.ms", "20"))
				for name, value := range map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "1", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"} {
					s.cluster.alterConfig("in", kadm.SetConfig, name, value)
				}
				s.send("a")
				s.configure(upserting)
				s.awaitOffset(1)
				s.whilePaused(func() { s.send("b") }) // compaction has nothing to remove
				s.awaitOffset(2)
				s.whilePaused(func() {
					s.produce("a", nil)
					await(t, "the tombstone to expire", func() (bool, any) {
						s.send("c")
						key := s.keyFrom(2)
						return key != "a", key
					})
				})
				trace := s.awaitFailure("may keep rows that were deleted")
				if advice == "To fill" {
					s.Drop()
				}
				s.follow(trace, advice)
				s.await(want...)
			})
		})
	}
}
