//go:build manual

package mysql

import (
	"fmt"
	"testing"
)

func TestValuesThatDoNotFitStopWithAWayOut(t *testing.T) {
	const insert = "INSERT INTO t VALUES (%d, '2024-02-31', 18446744073709551615)"
	onBoth(t, "SET sql_mode = 'ALLOW_INVALID_DATES'; CREATE TABLE t (id INT PRIMARY KEY, d DATE, u BIGINT UNSIGNED)", func(k *task) {
		for id, op := range []string{"r", "c"} {
			k.set("column.as.text.list", "", "bigint.unsigned.handling.mode", "long")
			k.exec(fmt.Sprintf(insert, id))
			k.stops("$db.t", "column d", "column.as.text.list")
			k.set("column.as.text.list", "$db.t.d")
			k.stops("$db.t", "column u", "bigint.unsigned.handling.mode=precise")
			k.set("bigint.unsigned.handling.mode", "precise")
			k.expect(fmt.Sprintf("%s[%d 2024-02-31 18446744073709551615]", op, id))
		}
	})
}

func TestDeadLetterHasReadableValues(t *testing.T) {
	onBoth(t, "SET sql_mode = ''; CREATE TABLE t (d DATE, v TEXT CHARSET latin1, e ENUM('a'), b BLOB); INSERT INTO t VALUES (0, 'é', 'a', x'ff')", func(k *task) {
		k.set("errors.tolerance", "all")
		k.pollSome()
		k.mentions(k.stored[0].Value.Value.(interface{ Unconverted() map[string]any }).Unconverted(), "b:ff d:0000-00-00 e:a v:é")
	})
}

func TestPartialUpdateGivesTheWholeDocument(t *testing.T) {
	const long = `"a text that is longer than the changes, so that the server logs only those"`
	k := mySQL.database(t, `CREATE TABLE t (id INT PRIMARY KEY, j JSON); INSERT INTO t VALUES (1, '[1, 2, `+long+`]'), (2, NULL)`).task()
	k.expect("r[1 [1,2,"+long+"]]", "r[2 <nil>]")
	k.exec("SET binlog_row_value_options = PARTIAL_JSON; UPDATE t SET j = JSON_REMOVE(JSON_SET(j, '$[1]', 1.0, '$[9]', TRUE), '$[0]')")
	k.expect("u[1 [1.0," + long + ",true]]")
}
