package iceberg

import (
	"strconv"
	"strings"
	"testing"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/unchanged"
	"github.com/moldau/moldau/internal/connect/iceberg/datafile"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
)

const (
	byID        = defaultPrefix + idOption + "=id"
	placeholder = "__debezium_unavailable_value"
)

// event produces a change event, whose LSN follows all earlier ones.
func (b *bench) event(partition int, op string, id, before, after any, headers ...connect.Header) {
	var key any
	if id != nil {
		key = object{"id": id}
	}
	source := object{"connector": "postgresql", "lsn": b.now.UnixMilli()}
	b.produce(partition, key, object{"op": op, "before": before, "after": after, "source": source}, headers...)
}

func TestCompactedTopicBecomesItsLatestRows(t *testing.T) {
	b := newBench(t, 1, upserting)
	b.produce(0, "never", nil)
	b.produce(0, nil, object{"v": "no key"})
	b.send("a", "b", "c")
	b.produce(0, "a", object{"v": "a2"})
	b.open(0).catchUp()
	b.produce(0, "b", nil)
	b.produce(0, "c", nil)
	b.produce(0, "c", object{"v": "c2"})
	b.produce(0, nil, object{"v": "no key"})
	b.produce(0, nil, nil)
	b.open(0).catchUp()
	b.Has("v", "a2", "c2")
	b.hasRejected("key is null", "key is null", "key is null")
}

func TestTombstoneWhoseKeyIsNotTheIDIsRejected(t *testing.T) {
	b := newBench(t, 1, upserting, byID)
	b.produce(0, "w", object{"id": "w"})
	b.produce(0, "x", object{"id": "y"})
	b.produce(0, "y", nil)
	b.open(0).catchUp()
	b.produce(0, "x", nil)
	b.open(0).catchUp()
	b.Has("id", "w", "y")
	b.hasRejected("are not the values of the id-columns", "are not the values of the id-columns")
}

func TestKeysOfAnotherFormAreReported(t *testing.T) {
	b, _ := started(t, upserting)
	b.produce(0, object{"id": "a"}, object{"v": "a2"})
	b.open(0).catchUp()
	b.logged("have other fields than before")
}

func TestLagBeyondTheRetentionOfTombstonesIsReported(t *testing.T) {
	b, r := started(t, upserting)
	r.retentions["in"] = time.Hour
	r.openedAt = r.openedAt.Add(-2 * time.Hour)
	b.send("b")
	if r.catchUp(); strings.Contains(b.log.String(), "further behind") {
		t.Error("it is reported without a gap")
	}
	b.send("compacted", "c")
	r.next[in(0)]++
	r.catchUp()
	b.logged("further behind")
}

func TestTooManyDeletionsBeforeTheFirstRowAreReported(t *testing.T) {
	b := newBench(t, 2, upserting)
	for range earlyMax + 1 {
		b.produce(0, "a", nil)
	}
	b.open(0).catchUp()
	b.logged("deletions came before its first row")
}

func TestFieldThatNamesTheOperation(t *testing.T) {
	b := newBench(t, 1, cdcSetting+"=cdc.op", byID)
	for _, change := range []string{"Ia", "Ib", "Ua", "Db", "Xc"} {
		b.produce(0, nil, object{"id": change[1:], "cdc": object{"op": change[:1]}})
	}
	b.open(0).catchUp()
	b.Has("id,cdc", "a,[U]")
	b.hasRejected("not I, U or D")
}

func TestEventsWithoutAKeyChangeTheirID(t *testing.T) {
	b := newBench(t, 1, upserting, byID)
	b.event(0, "r", nil, nil, object{"id": "a"})
	b.event(0, "r", nil, nil, object{"id": "b"})
	r := b.open(0).catchUp()
	b.event(0, "u", nil, object{"id": "a"}, object{"id": "c"})
	b.event(0, "d", nil, object{"id": "b"}, nil)
	r.catchUp()
	b.produce(0, nil, nil)
	b.event(0, "m", nil, nil, nil)
	b.open(0).catchUp()
	b.Has("id", "c")
	b.hasRejected()
}

func TestUnchangedValues(t *testing.T) {
	b := newBench(t, 1, upserting)
	unknown := connect.Header{Key: unchanged.HeaderPrefix + "n"}
	b.event(0, "r", "a", nil, object{"v": "1", "big": "A", "n": int64(7)})
	b.event(0, "r", "b", nil, object{"v": "2", "big": placeholder, "n": int64(8)})
	b.open(0).catchUp()
	b.event(0, "u", "a", nil, object{"v": "3", "big": placeholder, "n": nil}, unknown)
	b.event(0, "u", "c", nil, object{"v": "4", "big": placeholder})
	b.event(0, "c", "d", nil, object{"v": "5", "big": "D", "n": nil}, unknown)
	b.open(0).catchUp()
	b.Has("v,big,n", "2,"+placeholder+",8", "3,A,7", "5,D,<nil>")
	b.hasRejected("REPLICA IDENTITY FULL")
}

func TestIDOutsideTheKeyNeedsTheOldRow(t *testing.T) {
	b := newBench(t, 1, upserting, defaultPrefix+idOption+"=v")
	b.event(0, "c", "1", nil, object{"id": "1", "v": "a"})
	b.event(0, "c", "2", nil, object{"id": "2", "v": "x"})
	b.event(0, "d", "2", object{"id": "2", "v": "x"}, nil)
	b.event(0, "u", "1", object{"id": "1", "v": "a"}, object{"id": "1", "v": "b"})
	b.event(0, "u", "1", nil, object{"id": "1", "v": "c"})
	b.event(0, "d", "1", object{"id": "1", "v": ""}, nil)
	b.event(0, "d", "1", object{"id": "1", "v": nil}, nil)
	b.open(0).catchUp()
	b.Has("v", "b")
	b.hasRejected("REPLICA IDENTITY FULL", "REPLICA IDENTITY FULL", "the key to delete")
}

func TestNoValueIsKeptAcrossADeadLetter(t *testing.T) {
	b := newBench(t, 1, upserting)
	update := func(n any, big string) {
		b.event(0, "u", "a", nil, object{"n": n, "big": big})
		b.open(0).catchUp()
	}
	update(int64(1), "old")
	update("many", "new")
	update(int64(2), placeholder)
	b.Has("n,big", "1,old")
	update(int64(3), "newer")
	update(int64(4), placeholder)
	b.Has("n,big", "4,newer")
	b.hasRejected(`"n"`, "an earlier record of that key was left out")
}

func TestTruncationBeforeTheTableExistsIsHeld(t *testing.T) {
	b := newBench(t, 2, upserting)
	b.event(1, "c", "a", nil, object{"v": "a"})
	b.event(0, "t", nil, nil, nil)
	b.event(1, "c", "b", nil, object{"v": "b"})
	r := b.open(0).catchUp()
	if at, held := r.Held()[in(0)]; !held || at != 0 {
		t.Errorf("it holds %v", r.Held())
	}
	b.open(1).catchUp()
	r.catchUp()
	b.Has("v", "b")
}

func TestTruncationFromMySQLIsOrderedWithoutAnLSN(t *testing.T) {
	b := newBench(t, 3, upserting)
	event := func(partition int, op string, row any, made int64) {
		source := object{"connector": "mysql", "server_id": int64(1), "ts_ms": int64(1000)}
		b.produce(partition, row, object{"op": op, "before": nil, "after": row, "source": source, "ts_ns": made})
	}
	event(1, "c", object{"id": "written before"}, 1)
	event(2, "c", object{"id": "read late"}, 2)
	event(0, "t", nil, 3)
	event(1, "c", object{"id": "a"}, 4)
	event(2, "c", object{"id": "b"}, 5)
	for _, partition := range []int{1, 0, 2} {
		b.open(partition).catchUp()
	}
	b.Has("id", "a", "b")
}

func TestTruncationThatCannotBeOrderedStops(t *testing.T) {
	b := newBench(t, 2, upserting, byID, metadataSetting+"=false")
	b.event(1, "c", "a", nil, object{"id": "a"})
	r := b.open(0, 1).catchUp()
	b.event(0, "t", nil, nil, nil)
	b.Fails(r.read().commit(), "cannot be ordered around a truncation")
}

func TestOlderRecordOfAnotherPartitionChangesNothing(t *testing.T) {
	b := newBench(t, 2, upserting)
	b.send("a", "b")
	b.produce(1, "a", object{"v": "a2"})
	b.produce(1, "b", nil)
	b.open(1).catchUp()
	b.Compact()
	b.open(0).catchUp()
	b.Has("v", "a2")
	b.logged("several partitions")
}

func TestRowsOfOtherWritersAreReplaced(t *testing.T) {
	b, r := started(t, upserting)
	rows := b.Scan(b.Load())
	b.produce(0, "a", object{"v": "a2"})
	b.around = func(commit func() error) error {
		b.Write(b.Load(), append(rows, rows...))
		return commit()
	}
	r.catchUp()
	b.Has("v", "a2")
}

func TestRowThatAnotherWriterBringsBackIsReplaced(t *testing.T) {
	b, r := started(t, upserting)
	loaded := b.Load()
	positions := map[string][]int64{b.Files(loaded)[0].FilePath(): {0}}
	deletes, err := datafile.WriteDeletes(t.Context(), loaded.Spec(), nil, positions, datafile.Options{}, loaded.Upload)
	b.Must(err)
	_, err = loaded.Commit(t.Context(), table.Change{Added: []ice.DataFile{deletes}})
	b.Must(err)
	b.send("b")
	r.catchUp()
	b.Has("v", "b")
	b.Write(b.Load(), nil, table.LiveFile{DataFile: deletes})
	b.produce(0, "a", object{"v": "a2"})
	r.catchUp()
	b.Has("v", "a2", "b")
}

func TestTableKeepsItsWayOfWriting(t *testing.T) {
	b, _ := started(t, upserting)
	b.settings = nil
	b.refuses("its rows were upserted, and")
	b.settings = []string{upserting, defaultPrefix + idOption + "=v"}
	b.refuses("by other columns")
}

func TestMoreKeysThanMemoryHolds(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes 300,000 rows")
	}
	const keys = 300_000
	b := newBench(t, 1, upserting)
	value := object{"v": "a"}
	for i := range keys {
		b.produce(0, strconv.Itoa(i), value)
	}
	r := b.open(0).read()
	if b.Load().Head(table.Main) == nil {
		t.Error("a large batch was not committed early")
	}
	for i := range keys - 1 {
		b.produce(0, strconv.Itoa(i), nil)
	}
	r.catchUp()
	b.Has("_kafka_offset", strconv.Itoa(keys-1))
}
