package catalog

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// forest has the table e with the partitions e_1 and e_2, the same without keys as log, and a plain table t.
func forest() *Forest {
	key := []Key{{Columns: []string{"id"}, Primary: true}}
	all := []*Definition{
		{Name: "e", Partitioned: true, Keys: key}, {Name: "e_1", Parent: 1, Keys: key}, {Name: "e_2", Parent: 1, Keys: key},
		{Name: "log", Partitioned: true}, {Name: "log_1", Parent: 4}, {Name: "log_2", Parent: 4},
		{Name: "t", Keys: key},
	}
	for i, d := range all {
		d.OID, d.Schema, d.Partition, d.Logged, d.Owned, d.Identity = uint32(i+1), "s", d.Parent != 0, true, true, "d"
	}
	return NewForest(all)
}

func TestPlan(t *testing.T) {
	for _, c := range []struct {
		name, include     string
		publication       Publication
		published         []uint32
		tables, statement string
	}{
		{"partitions bring their table", "e_.*|t", Publication{}, nil, "[s.e_1 s.e_2 s.t]", "CREATE PUBLICATION p FOR TABLE s.e, ONLY s.t"},
		{"but not one whose other partitions would reject updates", "log|log_1", Publication{}, nil, "[s.log_1]", "CREATE PUBLICATION p FOR TABLE ONLY s.log_1"},
		{"by root", "e.*", Publication{ViaRoot: true, Generated: true}, nil, "[s.e]",
			"CREATE PUBLICATION p FOR TABLE s.e WITH (publish_via_partition_root = true, publish_generated_columns = stored)"},
		{"all tables by root", "e_1|t", Publication{ViaRoot: true, AllTables: true}, nil, "[s.t]",
			"CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root = true)"},
		{"a publication of partitions gains their table", "e.*", Publication{Exists: true, Owned: true, Listed: []uint32{2, 3}}, []uint32{2, 3},
			"[s.e_1 s.e_2]", "ALTER PUBLICATION p ADD TABLE s.e"},
		{"unless the user may not change it", "e.*", Publication{Exists: true, Listed: []uint32{2, 3}}, []uint32{2, 3}, "[s.e_1 s.e_2]", ""},
		{"or that would move their events to another topic", "e.*", Publication{Exists: true, Owned: true, ViaRoot: true, Listed: []uint32{2}}, []uint32{2},
			"[s.e_1 s.e_2]", "ALTER PUBLICATION p ADD TABLE ONLY s.e_2"},
		{"nothing is added twice", "e.*", Publication{Exists: true, Owned: true, Listed: []uint32{1}}, []uint32{2, 3}, "[s.e_1 s.e_2]", ""},
	} {
		include, tables := regexp.MustCompile("^(?:"+c.include+")$"), forest()
		var published []Table
		for _, oid := range c.published {
			published = append(published, tables.Get(oid).Table())
		}
		capture := &Capture{Publication: "p", Includes: func(_, table string) bool { return include.MatchString(table) }}
		plan := newPlan(capture, c.publication, published, tables)
		if statement := strings.ReplaceAll(plan.Statement, `"`, ""); fmt.Sprint(plan.Tables) != c.tables || statement != c.statement {
			t.Errorf("%s: got %v and %q", c.name, plan.Tables, statement)
		}
	}
}

func TestReaderNamesFitAndDiffer(t *testing.T) {
	long := strings.Repeat("ж", 40)
	a, b := Server{Connector: long + "a"}.readerName(), Server{Connector: long + "b"}.readerName()
	if a == b || !regexp.MustCompile(`^[ -~]{1,63}$`).MatchString(a) {
		t.Errorf("got %q and %q", a, b)
	}
}
