//go:build manual && unix

package copy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Each type of key has a table, whose copy gets a changed, a missing and an extra row.
func TestMySQLCopyIsRepairedByKeysOfEachType(t *testing.T) {
	s := newSession(t, startMySQL(t, true, t.Cleanup))
	s.run("CREATE DATABASE public; CREATE DATABASE copy")
	var damage string
	for i, k := range mysqlKeyTypes {
		key := func(n int) string { return k.constant(k.nth(7 * n)) }
		s.run(fmt.Sprintf("CREATE TABLE public.t%d (k %s PRIMARY KEY, v int NOT NULL); CREATE TABLE copy.t%[1]d LIKE public.t%[1]d;"+
			"INSERT INTO public.t%[1]d VALUES (%[3]s, 0), (%s, 1), (%s, 2)", i, k.name, key(0), key(1), k.constant(k.nth(17))))
		damage += fmt.Sprintf("UPDATE copy.t%d SET v = 9 WHERE v = 1; DELETE FROM copy.t%[1]d WHERE v = 2; INSERT INTO copy.t%[1]d VALUES (%s, 3);", i, k.constant(k.nth(39)))
	}
	w := startWorker(t, "keys", 0, nil)
	check(t, w.create("keys", s.capture("keys")))
	check(t, w.create("keys-copy", s.sink("keys", "copy")))
	w.expect(0, "", "keys", "keys-copy")
	s.run(damage)
	_, reports := w.verify("keys", "keys-copy", "--repair")
	for _, finding := range list(" changed ", " missing ", " extra ") {
		if strings.Count(findings(reports), finding) != len(mysqlKeyTypes) {
			t.Fatalf("not every table has one%srow:\n%s", finding, findings(reports))
		}
	}
	w.expect(0, "", "keys", "keys-copy")
}

func TestMySQLIsCopiedToPostgreSQL(t *testing.T) {
	s, target := newSession(t, startMySQL(t, true, t.Cleanup)), newDatabase(t, startPostgres(t))
	// PostgreSQL's time ends at 24 hours, and geometry becomes JSON.
	types := slices.DeleteFunc(slices.Clone(mysqlTypes), func(t sqlType) bool { return t.show == showTime || t.show == showGeometry })
	definitions := "id int PRIMARY KEY"
	for i, c := range types {
		definitions += fmt.Sprintf(", c%d %s", i, c.name)
	}
	s.run("CREATE DATABASE public; CREATE TABLE public.none (id int PRIMARY KEY); CREATE TABLE public.t (" + definitions + ")")
	fill := func(first int) {
		for id := first; id < first+len(textValues); id++ {
			values := fmt.Sprint(id)
			for _, c := range types {
				values += ", " + c.constant(c.values[id%len(c.values)])
			}
			s.run("INSERT INTO public.t VALUES (" + values + ")")
		}
	}
	fill(0)
	w := startWorker(t, "across", 0, nil)
	check(t, w.create("across", s.capture("across")))
	check(t, w.create("across-copy", with(target.sink("across"), autoCreate)))
	w.expect(0, "", "across", "across-copy")
	fill(100)
	w.expect(0, "", "across", "across-copy")
	target.run("UPDATE t SET c0 = 5 WHERE id = 100")
	w.expect(1, "public.t changed 100 c0", "across", "across-copy")
}
