package incremental

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
)

func plainShape() Shape {
	return Shape{OID: 7, Files: map[uint32]uint32{7: 70}, Numbers: 4, Key: []int{1}, Columns: []Column{
		{Number: 1, Name: "id", Type: 23, Version: 5},
		{Number: 2, Name: "a", Type: varcharType, Version: 5, Labels: []int32{1}},
		{Number: 4, Name: "f", Type: 23, Version: 6, Default: 9, Filled: true},
	}}
}

func TestCompare(t *testing.T) {
	add := func(c Column) func(*Shape) { return func(s *Shape) { s.Columns = append(s.Columns, c) } }
	rewrite := func(column int) func(*Shape) {
		return func(s *Shape) {
			s.Files[7]++
			s.Columns[column].Version++
		}
	}
	for name, c := range map[string]struct {
		alter          func(*Shape)
		stale, removed bool
	}{
		"VACUUM FULL":               {func(s *Shape) { rewrite(2)(s); s.Columns[2].Filled = false }, false, false},
		"SET NOT NULL":              {func(s *Shape) { s.Columns[1].Version++ }, false, false},
		"varchar to text":           {func(s *Shape) { s.Columns[1].Type = textType }, false, false},
		"DROP COLUMN":               {func(s *Shape) { s.Columns = s.Columns[:2] }, false, false},
		"ADD COLUMN":                {add(Column{Number: 5, Name: "new"}), false, false},
		"a new label":               {func(s *Shape) { s.Columns[1].Labels = []int32{1, 2} }, false, false},
		"a renamed label":           {func(s *Shape) { s.Columns[1].Labels = []int32{2} }, true, false},
		"ADD COLUMN with a default": {add(Column{Number: 5, Name: "new", Filled: true}), true, false},
		"a volatile default":        {func(s *Shape) { s.Files[7]++; add(Column{Number: 5, Name: "new"})(s) }, true, false},
		"a former name":             {add(Column{Number: 5, Name: "former"}), true, false},
		"an included column":        {add(Column{Number: 3, Name: "new"}), true, false},
		"RENAME COLUMN":             {func(s *Shape) { s.Columns[1].Name = "b" }, true, false},
		"USING":                     {rewrite(1), true, false},
		"USING with a fast default": {func(s *Shape) { rewrite(2)(s); s.Columns[2].Filled, s.Columns[2].Default = false, 10 }, true, false},
		"a type without a rewrite":  {func(s *Shape) { s.Columns[2].Type = 26 }, true, false},
		"USING on the key":          {rewrite(0), true, true},
		"another key":               {func(s *Shape) { s.Key = []int{1, 2} }, true, true},
		"another table":             {func(s *Shape) { s.OID++ }, true, true},
		"published again":           {func(s *Shape) { s.Membership++ }, true, true},
	} {
		now := plainShape()
		c.alter(&now)
		got := Table{Shape: plainShape(), Former: []string{"former"}}.Compare(now)
		if got.Stale != c.stale || got.Removed != c.removed || (got.Reason() != "") != c.stale {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestPartitionsAreReadOneByOne(t *testing.T) {
	table := Table{Shape: Shape{OID: 1, Files: map[uint32]uint32{2: 2}}}
	now := Shape{OID: 1, Files: map[uint32]uint32{2: 2, 3: 3, 4: 4}}
	table = table.Reshape(now).Repair(table.Compare(now), true)
	if job := table.Job; job.Truncate || !slices.Equal(job.Partitions, []uint32{3, 4}) {
		t.Fatalf("after ATTACH: %+v", job)
	}
	if table = table.Advance(Step{}); !table.Job.Scan || table.Advance(Step{}).Job != nil {
		t.Errorf("after the first partition: %+v", table.Job)
	}
	for _, files := range []map[uint32]uint32{{2: 2, 3: 3}, {2: 9, 3: 3, 4: 4}} {
		if job := table.Repair(table.Compare(Shape{OID: 1, Files: files}), true).Job; !job.Truncate || !job.ReadsAll() {
			t.Errorf("with the files %v: %+v", files, job)
		}
	}
}

func TestColumnThatWasRenamedAndRenamedBack(t *testing.T) {
	table := Table{Shape: plainShape()}
	if _, c := table.Sent([]string{"id", "a", "f", "dropped"}); c.Stale {
		t.Error("an additional column counts as a renamed one")
	}
	table, first := table.Sent([]string{"id", "b", "f"})
	if _, second := table.Sent([]string{"id", "b", "f"}); !first.Stale || second.Stale {
		t.Errorf("got %+v, and then %+v", first, second)
	}
}

func TestKeysAreBounded(t *testing.T) {
	if _, err := (Table{}).Read("", [][]string{{strings.Repeat("k", ledger.KeyBytesMax)}}); !errors.Is(err, ledger.ErrTooManyKeys) {
		t.Error(err)
	}
}

func TestRequestSurvivesRollback(t *testing.T) {
	l, _ := Load("p", nil)
	l.Stage(modelName, Table{Shape: plainShape()})
	if err := l.Request(modelName, func(t Table) (Table, error) { return t.Scan("requested", false), nil }); err != nil {
		t.Fatal(err)
	}
	staged := l.Get(modelName)
	l.Rollback()
	want := []connect.SnapshotProgress{{Table: "s.t", State: connect.SnapshotWaiting, Reason: "requested", EstimatedRows: -1}}
	if staged.Job == nil || l.Get(modelName).Shape.OID != 0 || !slices.Equal(l.Progress(), want) {
		t.Errorf("staged was %+v, and the progress is %+v", staged, l.Progress())
	}
	if first, second := l.TakeOffsets(), l.TakeOffsets(); len(first) != 1 || second != nil {
		t.Errorf("got the offsets %v, and then %v", first, second)
	}
}

const storedState = `{"shape":{"oid":7,"membership":8,"files":{"7":70},"numbers":2,"columns":[{"i":1,"n":"id","t":23,"v":5,"d":9,"f":true,"l":[-1]}],"key":[1]},` +
	`"former":["a"],"job":{"reason":"requested","keys":[["1"]],"scan":true,"partitions":[3],"columns":["id"],"after":["4"],"truncate":true,"paused":true,"rows":4},"until":99}`

func TestStoredForm(t *testing.T) {
	table, err := Parse(map[string]any{"format": int64(1), "state": storedState})
	want := connect.SourceOffset{
		Partition: map[string]any{"server": "p", "schema": "s", "table": "t"},
		Offset:    map[string]any{"format": int64(1), "state": storedState},
	}
	if got := ledger.Offset("p", modelName, table); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, offset := range []map[string]any{{"format": int64(2), "state": "{}"}, {"format": int64(1)}, {"format": int64(1), "state": `{"job":{"after":["1"]}}`}} {
		if _, err := Parse(offset); err == nil {
			t.Errorf("%v is accepted", offset)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(storedState)
	f.Fuzz(func(t *testing.T, state string) {
		table, err := Parse(map[string]any{"format": int64(1), "state": state})
		if err != nil {
			return
		}
		table = table.Repair(table.Compare(plainShape()), true).Advance(Step{})
		again, err := Parse(ledger.Offset("p", modelName, table).Offset)
		first, _ := json.Marshal(table)
		if second, _ := json.Marshal(again); err != nil || string(first) != string(second) {
			t.Errorf("%s became %s, %v", first, second, err)
		}
	})
}
