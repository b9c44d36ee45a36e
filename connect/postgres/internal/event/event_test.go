package event

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/types"
)

func plainOptions() *Options {
	return &Options{Options: cdc.Options{
		Prefix:         "p",
		IncludesColumn: func(string) bool { return true },
		KeyColumns:     func(string, []string) ([]string, error) { return nil, nil },
		AsText:         func(string) bool { return false },
		Mask:           func(string) *cdc.Mask { return nil },
		Logger:         slog.New(slog.DiscardHandler),
	}}
}

// tableOf makes a table of columns that are given as "NAME TYPE". All are NOT NULL, and the first is the key.
func tableOf(o *Options, columns ...string) (*Table, error) {
	var all []catalog.Column
	for _, c := range columns {
		name, typeName, _ := strings.Cut(c, " ")
		all = append(all, catalog.Column{Name: name, NotNull: true, Type: &types.Type{Name: typeName, Modifier: -1}})
	}
	all[0].Key = 1
	return NewTable(o, "s", "t", all)
}

func insert(t *testing.T, o *Options, columns []string, values ...string) (string, error) {
	t.Helper()
	table, err := tableOf(o, columns...)
	if err != nil {
		t.Fatal(err)
	}
	var row cdc.Row
	for _, text := range values {
		row = append(row, cdc.Cell{Text: text})
	}
	records, err := table.Change(nil, cdc.Create, nil, row, Origin{})
	if err != nil {
		return "", err
	}
	if err := records[0].Value.Validate(); err != nil {
		t.Fatal(err)
	}
	after := records[0].Value.Value.(*connect.Struct).Get("after").(*connect.Struct)
	return fmt.Sprint(records[0].Key.Value.(*connect.Struct).Values, after.Values), nil
}

func TestRowThatCannotBeConverted(t *testing.T) {
	o := plainOptions()
	o.Tolerant = true
	o.IncludesColumn = func(name string) bool { return name != "s.t.secret" }
	table, err := tableOf(o, "id int4", "price numeric", "secret text")
	if err != nil {
		t.Fatal(err)
	}
	good, bad := cdc.Row{{Text: "1"}, {Text: "2"}, {Text: "x"}}, cdc.Row{{Text: "1"}, {Text: "NaN"}, {Text: "x"}}
	records, err := table.Change(nil, cdc.Update, good, bad, Origin{})
	if err != nil {
		t.Fatal(err)
	}
	failed, ok := records[0].Value.Value.(interface {
		error
		Unconverted() map[string]any
	})
	if !ok || fmt.Sprint(failed.Unconverted()) != "map[id:1 price:NaN]" || !strings.Contains(failed.Error(), "s.t: column price") {
		t.Errorf("got %+v", records[0].Value.Value)
	}
	// The changes that take the value away are not left out.
	for op, after := range map[cdc.Op]cdc.Row{cdc.Update: good, cdc.Delete: nil} {
		if records, err = table.Change(nil, op, bad, after, Origin{}); err != nil || records[0].Value.Validate() != nil || records[0].Key.Value == nil {
			t.Errorf("%s: got %+v, %v", op, records, err)
		}
	}
}

func TestColumnsCannotShareAField(t *testing.T) {
	o := plainOptions()
	o.Naming.Fields = "avro"
	if _, err := tableOf(o, "id int4", "имя text", "год int4"); err == nil || !strings.Contains(err.Error(), "avro_unicode") {
		t.Errorf("got %v", err)
	}
	o.Naming.Fields = "avro_unicode"
	table, err := tableOf(o, "id int4", "я text", "1_ int4")
	if err != nil || fmt.Sprint([]string{table.Field(0), table.Field(1), table.Field(2)}) != "[id _u044f _u0031_u005f]" {
		t.Errorf("got %v, %v", table, err)
	}
}

// The snapshot converts a row before it has written the one before.
func TestNullInARequiredColumnStaysNull(t *testing.T) {
	table, _ := tableOf(plainOptions(), "id int4", "n int4")
	first, _ := table.Image(cdc.Row{{Text: "1"}, {Text: "5"}})
	second, _ := table.Image(cdc.Row{{Text: "2"}, {State: cdc.Null}})
	for want, image := range map[any]cdc.Image{int32(5): first, nil: second} {
		value := table.Read(image, Origin{}).Value
		if got := value.Value.(*connect.Struct).Get("after").(*connect.Struct).Get("n"); got != want || value.Validate() != nil {
			t.Errorf("got %v, want %v: %v", got, want, value.Validate())
		}
	}
}

func TestRoundingThatWasChosenMustNotMergeKeys(t *testing.T) {
	const long = "12345678901234567891"
	o := plainOptions()
	o.Types = types.Options{Decimal: "double", Time: "connect"}
	if _, err := insert(t, o, []string{"id numeric", "n numeric", "at timestamp"}, "1.50", long, "2024-01-01 00:00:00.000001"); err != nil {
		t.Errorf("in the value: %v", err)
	}
	for column, value := range map[string]string{"id numeric": long, "id timestamp": "2024-01-01 00:00:00.000001", "id time": "00:00:00.000001"} {
		if _, err := insert(t, o, []string{column}, value); err == nil || !strings.Contains(err.Error(), "the same key") {
			t.Errorf("%s: got %v", column, err)
		}
	}
}

func TestLossFailsUntilASettingDecides(t *testing.T) {
	columns := []string{"id int4", "term interval"}
	o := plainOptions()
	if _, err := insert(t, o, columns, "1", "1 mon"); err == nil || !strings.Contains(err.Error(), "column term") {
		t.Errorf("got %v", err)
	}
	o.AcceptLoss = true
	if got, err := insert(t, o, columns, "1", "1 mon"); got != "[1] [1 2629800000000]" {
		t.Errorf("got %s, %v", got, err)
	}
	o.AsText = func(name string) bool { return name == "s.t.term" }
	if got, err := insert(t, o, columns, "1", "1 mon"); got != "[1] [1 1 mon]" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestMasksLeaveTheKeyAlone(t *testing.T) {
	masks := map[string]*cdc.Mask{
		"s.t.id": {Length: 2}, "s.t.pin": {Length: 3}, "s.t.mail": {Hash: sha256.New, Salt: "a"},
		"s.t.note": {Truncate: true, Length: 2}, "s.t.doc": {Truncate: true, Length: 2},
	}
	o := plainOptions()
	o.Mask = func(name string) *cdc.Mask { return masks[name] }
	got, err := insert(t, o, []string{"id text", "pin int4", "mail text", "note text", "doc json"}, "k", "1234", "bc", "жук", "[1,2]")
	if want := "[k] [** *** ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad жу [1,2]]"; got != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestDeleteWithoutItsKeyFails(t *testing.T) {
	table, _ := tableOf(plainOptions(), "id int4", "code text")
	if _, err := table.Change(nil, cdc.Delete, cdc.Row{{State: cdc.Absent}, {Text: "a"}}, nil, Origin{}); err != errDeleteWithoutKey {
		t.Errorf("got %v", err)
	}
}
