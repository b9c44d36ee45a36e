package debezium

import "testing"

func TestPositionBefore(t *testing.T) {
	const hour = 3600_000
	truncated := Position{LSN: 100, Millis: 5 * hour}
	for p, want := range map[Position]string{
		{LSN: 99, Millis: 5*hour + 1}:  "before",
		{LSN: 100, Millis: 4 * hour}:   "after",
		{LSN: 101, Millis: 6 * hour}:   "after",
		{Millis: 4 * hour}:             "before",
		{Millis: 5 * hour}:             "unknown",
		{LSN: 99, Millis: 6 * hour}:    "unknown",
		{LSN: 101, Millis: 4*hour - 1}: "unknown",
	} {
		before, err := p.Before(truncated)
		if (err != nil) != (want == "unknown") || before != (want == "before") {
			t.Errorf("%+v: got %v, %v; want %s", p, before, err, want)
		}
	}
}

func TestPositionAroundIncrementalSnapshot(t *testing.T) {
	renewed := Position{LSN: 100, Millis: 50_000, Incremental: true, MadeNanos: 50}
	for _, c := range []struct {
		name             string
		event, truncated Position
		before           bool
	}{
		{"an earlier change", Position{LSN: 90, Millis: 49_000, MadeNanos: 49}, renewed, true},
		{"a transaction that was open", Position{LSN: 90, Millis: 51_000, MadeNanos: 51}, renewed, false},
		{"a row of the snapshot", Position{LSN: 100, Millis: 50_000, Incremental: true, MadeNanos: 51}, renewed, false},
		{"a change from before a restore", Position{LSN: 900, Millis: 1000, MadeNanos: 1}, renewed, true},
		{"a change from a worker with a slow clock", Position{LSN: 110, Millis: 60_000, MadeNanos: 40}, renewed, false},
		{"a row read before an open TRUNCATE", renewed, Position{LSN: 90, Millis: 51_000, MadeNanos: 51}, true},
	} {
		if before, err := c.event.Before(c.truncated); before != c.before || err != nil {
			t.Errorf("%s: got %v, %v", c.name, before, err)
		}
	}
}

func TestTransactionThatSpansTheStartOfANewSnapshotFollowsItsTruncation(t *testing.T) {
	event := func(op, snapshot string, lsn, made int64) Position {
		return PositionOf(map[string]any{"op": op, "ts_ns": made, "source": map[string]any{"snapshot": snapshot, "lsn": lsn, "ts_ms": made}})
	}
	spanning := event("u", "false", 90, 51)
	if before, err := spanning.Before(event("t", "true", 100, 50)); before || err != nil {
		t.Errorf("with the snapshot's truncation: got %v, %v", before, err)
	}
	if before, err := spanning.Before(event("t", "false", 100, 50)); !before || err != nil {
		t.Errorf("with a TRUNCATE: got %v, %v", before, err)
	}
}

func TestBinlogEventsAreOrderedAcrossAFailover(t *testing.T) {
	event := func(op, file string, made int64) Position {
		return PositionOf(map[string]any{"op": op, "ts_ns": made, "source": map[string]any{"server_id": int64(1), "file": file, "ts_ms": int64(1000)}})
	}
	truncated := event("t", "binlog.000005", 50)
	if truncated.Check() != nil || event("t", "binlog.000005", 0).Check() == nil {
		t.Error("a truncation needs ts_ns, and nothing else")
	}
	for p, want := range map[Position]string{
		event("c", "binlog.000009", 49): "before",
		event("c", "binlog.000001", 51): "after",
		event("c", "binlog.000005", 0):  "unknown",
		truncated:                       "after",
	} {
		if before, err := p.Before(truncated); (err != nil) != (want == "unknown") || before != (want == "before") {
			t.Errorf("%+v: got %v, %v; want %s", p, before, err, want)
		}
	}
}
