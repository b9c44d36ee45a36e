package position

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/internal/cdc/signals"
)

var interrupted = Position{LSN: 100, Commit: 120, Changes: 7, Parts: []Part{
	{LSN: 100, Table: 5, Columns: []string{"id"}, Key: []string{"m"}}, {LSN: 200, Table: 6}, {LSN: 300, Table: AllTables},
}}

func TestStoredForm(t *testing.T) {
	const want = `{"changes":7,"commit":"0/78","format":1,"lsn":"0/64","snapshot":"[{\"lsn\":100,\"table\":5,\"columns\":[\"id\"],\"key\":[\"m\"]},` +
		`{\"lsn\":200,\"table\":6},{\"lsn\":300,\"table\":4294967295}]"}`
	if got, _ := json.Marshal(interrupted.Offset()); string(got) != want {
		t.Errorf("got %s", got)
	}
	if got, err := Parse(interrupted.Offset()); err != nil || !reflect.DeepEqual(got, interrupted) {
		t.Errorf("got %+v, %v", got, err)
	}
	for name, value := range map[string]any{"format": int64(2), "lsn": int64(100), "commit": "x", "changes": int64(-1), "snapshot": `[{"key":["a"]}]`} {
		offset := interrupted.Offset()
		offset[name] = value
		if _, err := Parse(offset); err == nil {
			t.Errorf("%s=%v is accepted", name, value)
		}
	}
}

func TestInParts(t *testing.T) {
	for _, c := range []struct {
		table  uint32
		key    string
		commit pglogrepl.LSN
		want   bool
	}{
		{4, "z", 100, false}, {5, "m", 100, false}, {5, "n", 199, true}, {5, "n", 200, false},
		{6, "a", 199, true}, {6, "a", 200, false}, {7, "a", 299, true}, {7, "a", 300, false},
	} {
		if got, _ := interrupted.InParts(c.table, c.commit, func(p Part) (bool, error) { return c.key <= p.Key[0], nil }); got != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestAdvanceForgetsOnlyWhatItHasPassed(t *testing.T) {
	if p := interrupted.Advance(120); p.Changes != 7 {
		t.Errorf("before the commit: %+v", p)
	}
	if p := interrupted.Advance(299); p.Changes != 0 || len(p.Parts) != 3 {
		t.Errorf("before the last part: %+v", p)
	}
	if p := interrupted.Advance(300).Advance(50); !reflect.DeepEqual(p, Position{LSN: 300}) {
		t.Errorf("at the last part: %+v", p)
	}
	taken := Position{LSN: 100, Parts: []Part{{LSN: 100, Table: AllTables}}}
	if p := taken.Advance(100); p.Parts != nil {
		t.Errorf("in a log that has not grown since the snapshot: %+v", p)
	}
}

func TestRemovalBeforeTheSnapshotIsDeliveredWithAllThatFollows(t *testing.T) {
	p := Position{LSN: 50, Parts: []Part{{LSN: 100, Table: AllTables}}}
	if after := p.Remove(5, 60); !after.Repeats(5, 99) || after.Repeats(5, 100) || after.Repeats(6, 99) {
		t.Errorf("got %+v", after)
	}
	if _, deliver := p.Truncate(5, 60); !deliver || interrupted.Remove(6, 150).Repeats(6, 150) {
		t.Error("only what precedes the first part is repeated, and a truncation that does is")
	}
}

func TestCheckHistory(t *testing.T) {
	const history = "1\t0/12C\tno recovery target specified\n\n3\t0/200\tno recovery target specified\n"
	for _, c := range []struct {
		timeline int32
		p        Position
		lost     bool
	}{
		{1, interrupted, false}, {1, Position{LSN: 301}, true}, {1, Position{LSN: 1, Commit: 301}, true},
		{1, Position{LSN: 1, Parts: []Part{{LSN: 301}}}, true}, {2, interrupted, true}, {3, Position{LSN: 301}, false},
	} {
		c.p.Timeline.Number = c.timeline
		if err := c.p.CheckHistory(history); (err != nil) != c.lost {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestSignalsAndTimelineAreStored(t *testing.T) {
	passed, _ := signals.Position{}.Pass("t 01", 0, 4)
	p := Position{LSN: 1, Tracked: true, Timeline: Timeline{System: "7", Number: 2}, Signals: passed}
	const want = `{"format":1,"lsn":"0/1","signals":"{\"topic\":\"t 01\",\"next\":{\"0\":5}}","system":"7","timeline":2,"tracked":true}`
	got, _ := json.Marshal(p.Offset())
	if parsed, err := Parse(p.Offset()); string(got) != want || err != nil || !reflect.DeepEqual(parsed, p) {
		t.Errorf("got %s, and from that %+v, %v", got, parsed, err)
	}
	_, again := passed.Pass("t 01", 0, 4)
	if _, ofNewTopic := passed.Pass("t 02", 0, 0); again || !ofNewTopic {
		t.Error("a signal is followed twice, or one of a new topic is not followed")
	}
}
