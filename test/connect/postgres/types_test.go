//go:build manual

package postgres

import (
	"fmt"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/connect/debezium"
	"github.com/moldau/moldau/test/harness/wait"
)

// oddValues has values that Debezium leaves out or changes. The names that start with t_ are those of
// columns that need column.as.text.list.
var oddValues = []struct {
	name, columnType, value string
	since                   int
}{
	{"box", "box", "(1,2),(0,0)", 0}, {"boxes", "box[]", "{(1,1),(0,0);(2,2),(0,0)}", 0}, {"circles", "circle[]", `{"<(1,2),3>",NULL}`, 0},
	{"line", "line", "{1,2,3}", 0}, {"lseg", "lseg", "[(0,0),(1,1)]", 0}, {"path", "path", "[(0,0),(1,1)]", 0}, {"polygon", "polygon", "((0,0),(1,1),(1,0))", 0},
	{"query", "tsquery", "a & !b", 0}, {"lsn", "pg_lsn", "1/2", 0}, {"jpath", "jsonpath", "$.a", 0}, {"xid", "xid8", "5", 0}, {"tid", "tid", "(1,2)", 0},
	{"class", "regclass", "pg_class", 0}, {"vector", "int2vector", "1 2", 0}, {"ranges", "int4multirange", "{[1,3),[5,7)}", 14},
	{"pair", "pair", `(1,"a b")`, 0}, {"pairs", "pair[]", `{"(1,x)"}`, 0}, {"namesake", "public.oid", "(1,EUR)", 0}, {"span", "span", "[1.5,2)", 0},
	{"matrix", "int[][]", "{{1,2},{3,4}}", 0}, {"t_cube", "text[]", "{{{a}},{{b}}}", 0}, {"t_bounds", "int[]", "[0:1]={1,2}", 0},
	{"t_bits", "varbit(8)", "0010", 0}, {"t_nobits", "varbit", "", 0}, {"t_nan", "numeric(5,2)", "NaN", 0},
	{"midnight", "time", "24:00", 0}, {"zoned", "timetz", "24:00-05:30", 0}, {"seconds", "timetz", "01:02:03.5+01:02:03", 0},
	{"term", "interval", "-1 year -2 mons 3 days -00:00:00.000001", 0}, {"forever", "interval", "infinity", 17},
	{"leap", "date", "0001-02-29 BC", 0}, {"ancient", "timestamp", "0005-02-29 01:02:03.000004 BC", 0}, {"late", "timestamp", "20224-02-29 01:02:03", 0},
	{"due", "timestamptz", "20224-02-29 01:02:03Z", 0}, {"ides", "timestamptz", "0044-03-15 01:02:03Z BC", 0}, {"zero", "timestamptz", "0001-02-29 00:00Z BC", 0},
	{"never", "timestamptz", "-infinity", 0}, {"nan", "float8", "NaN", 0},
}

func TestCopyHasOddValues(t *testing.T) {
	t.Parallel()
	create := `CREATE TYPE pair AS (a int, b text); CREATE TYPE public.oid AS (amount int, currency text); CREATE TYPE span AS RANGE (subtype = float8);
		CREATE TABLE large (id int PRIMARY KEY);`
	values, major := "", version(t)
	for _, v := range oddValues {
		if major >= v.since {
			create += fmt.Sprintf("ALTER TABLE large ADD %s %s;", v.name, v.columnType)
			values += ", '" + v.value + "'"
		}
	}
	source := newDatabase(t, shared, create+"INSERT INTO large VALUES (1"+values+"); INSERT INTO large VALUES (2)")
	target := newDatabase(t, shared, create)
	n := debezium.StartMoldau(t, embedded.Start(t), plugins...)
	keepCopy(n, "odd", source, target, []string{"column.as.text.list", `public\.large\.t_.*`, "interval.handling.mode", "string"})
	source.exec("INSERT INTO large VALUES (3" + values + ")")
	wait.Until(t, "the copy", func() bool { n.ExpectNoFailure(); return target.text("SELECT count(*) FROM large") == "3" })
	const rows = "SELECT string_agg(large::text, E'\\n' ORDER BY id) FROM large"
	if got, want := target.text(rows), source.text(rows); got != want {
		t.Errorf("the copy has\n%s, and the source\n%s", got, want)
	}
}
