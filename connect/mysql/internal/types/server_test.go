//go:build manual

package types

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

var rewrite = flag.Bool("rewrite", false, "rewrite "+samplesFile)

// TestAgainstServers is run by test/connect/mysql/run.sh.
func TestAgainstServers(t *testing.T) {
	var samples []sample
	for _, product := range []string{"mysql", "mariadb"} {
		t.Run(product, func(t *testing.T) {
			s := startSession(t, product == "mariadb")
			for _, parts := range readCases(t, product+s.text("VERSION()")) {
				s.run(fmt.Sprintf("%.30s", parts[0]), func(s session) { samples = append(samples, testType(s, parts[0], parts[1:])) })
			}
			for _, row := range s.query("SHOW CHARACTER SET WHERE Charset <> 'binary'") {
				s.run(row[0].Text, func(s session) { testCharset(s, row[0].Text) })
			}
			s.run("random", testRandomValues)
			s.run("keys", testKeys)
			if s.server.MariaDB {
				s.run("old times", testOldTimes)
			} else {
				s.run("partial", func(s session) { samples = append(samples, testPartialUpdates(s)[:20]...) })
			}
		})
	}
	if *rewrite {
		writeSamples(t, samples)
	}
}

// readCases replaces $N with a list of N members.
func readCases(t *testing.T, version string) (cases [][]string) {
	file, err := os.ReadFile("testdata/cases.txt")
	check(t, err)
	text := regexp.MustCompile(`\$\d+`).ReplaceAllStringFunc(string(file), func(n string) (members string) {
		for i := range count(n[1:]) {
			members += fmt.Sprintf(",'m%d'", i+1)
		}
		return members[1:]
	})
	for _, match := range regexp.MustCompile(`(?m)^(?:(m\w+) )?([A-Z].*)$`).FindAllStringSubmatch(text, -1) {
		if strings.HasPrefix(version, match[1]) {
			cases = append(cases, strings.Split(match[2], " | "))
		}
	}
	return cases
}

// writeSamples keeps the small ones that need no server, and MariaDB's only if they differ.
func writeSamples(t *testing.T, samples []sample) {
	var out []byte
	seen := map[string]bool{}
	for _, s := range samples {
		line, err := json.Marshal(s)
		check(t, err)
		if _, err := s.decoder(t, offline(s.MariaDB), nil, nil); err == nil && len(line) < 2000 && !seen[s.Name+string(s.Rows)] {
			seen[s.Name+string(s.Rows)] = true
			out = append(append(out, line...), '\n')
		}
	}
	check(t, os.WriteFile(samplesFile, out, 0o644))
}

// testType puts columns after v, which go wrong if its metadata is counted wrongly.
func testType(s session, definition string, values []string) sample {
	s.query("CREATE TABLE t (id INT PRIMARY KEY, v " + definition + ", n TINYINT UNSIGNED DEFAULT 255, b CHAR(2) CHARSET utf16)")
	var tuples []string
	for i, value := range values {
		tuples = append(tuples, fmt.Sprintf("(%d, %s)", i, value))
	}
	inserted := s.logged("INSERT INTO t (id, v) VALUES " + strings.Join(tuples, ", "))
	rows, c := s.rows("id"), s.columns()[1]
	inserted = s.expect(inserted, rows)
	if strings.Contains(definition, "DEFAULT") {
		m := Options{}.field(c, cdc.Form{})
		want, err := m.Parse(rows[slices.Index(values, "DEFAULT")][1].Text)
		if !(connect.Data{Schema: m.Schema, Value: want}).Equal(connect.Data{Schema: m.Schema, Value: m.Schema.Default}) {
			s.t.Errorf("the default is %v, want %v, %v", m.Schema.Default, want, err)
		}
	}
	if c.Sortable() {
		testOrder(s, c)
	}
	updated := s.logged("UPDATE t SET n = 1 WHERE id = 0")
	s.expect(updated, []cdc.Row{rows[0], s.rows("id")[0]})
	rows = s.rows("id")
	s.expect(s.logged("DELETE FROM t ORDER BY id"), rows)
	inserted.Name = definition
	return inserted
}

func testOrder(s session, c Column) {
	_, _ = s.conn.ExecContext(s.t.Context(), "CREATE INDEX byValue ON t (v)") // not every type can have one
	rows, previous := s.rows("t.v"), ""
	for i, row := range rows {
		literal, ok := c.Literal(row[1])
		if !ok && strings.Contains(row[1].Text, "-02-3") {
			continue
		}
		got := s.text("COUNT(*) FROM t WHERE v = "+literal) + " " + s.text("COUNT(*) FROM t WHERE v > "+literal)
		if want := fmt.Sprint(1, len(rows)-i-1); !ok || got != want {
			s.t.Errorf("the rows at and after %.100s: got %s, want %s", literal, got, want)
		}
		if previous != "" && s.text(previous+" < "+literal) != "1" {
			s.t.Errorf("%.100s is not before %.100s", previous, literal)
		}
		previous = literal
	}
}

// testCharset compares the conversion of all characters of the first plane, some of the others, and all single bytes.
func testCharset(s session, name string) {
	var all []byte
	for r := rune(0); r <= utf8.MaxRune; r++ {
		if utf8.ValidRune(r) && r != utf8.RuneError && (r <= 0x10000 || r%101 == 0) {
			all = utf8.AppendRune(all, r)
		}
	}
	s.query("CREATE TABLE t (v MEDIUMTEXT CHARSET " + name + ")")
	insert := fmt.Sprintf("INSERT INTO t VALUES (CONVERT(_utf8mb4 x'%x' USING %s))", all, name)
	for b := range 256 {
		insert += fmt.Sprintf(", (x'%02x')", b)
	}
	s.expect(s.logged(insert), s.rows("NULL"))
	m := s.columns()[0].text()
	for i, row := range s.query("SELECT v, CONVERT(v USING utf8mb4) FROM t") {
		got, err := m.Parse(row[0].Text)
		want := strings.ReplaceAll(row[1].Text, "\ufffd", "?")
		if lost := strings.Count(want, "?") > strings.Count(row[0].Text, "?"); got != want || lost != (err == error(lossOfCharacter)) {
			s.t.Fatalf("row %d, %.20x: got %.20q, %v, want %.20q", i, row[0].Text, got, err, want)
		}
	}
}

func testRandomValues(s session) {
	random := rand.New(rand.NewPCG(1, 2))
	digits := func(n int) (text string) {
		for range n {
			text += fmt.Sprint(random.IntN(10) * random.IntN(2))
		}
		return text
	}
	for precision := 1; precision <= 65; precision++ {
		scale := random.IntN(min(precision, 30) + 1)
		s.query(fmt.Sprintf("CREATE TABLE t (d DECIMAL(%d, %d), t TIME(%d), a DATETIME(%[3]d), z TIMESTAMP(%[3]d) NULL, f FLOAT, g DOUBLE, j JSON)", precision, scale, precision%7))
		var tuples []string
		for range 100 {
			sign, seconds := "+-"[random.IntN(2)], digits(9)+"."+digits(6)
			tuples = append(tuples, fmt.Sprintf("(%c0%s.%s0, SEC_TO_TIME(%[1]c%[4]s), FROM_UNIXTIME(%[5]s), FROM_UNIXTIME(%[5]s), %.17[6]e, %.17[6]e, JSON_ARRAY(d, t, a, z, f, g))",
				sign, digits(precision-scale), digits(scale), seconds[3:], seconds, random.NormFloat64()*math.Pow10(random.IntN(50)-25)))
		}
		s.expect(s.logged("INSERT INTO t VALUES "+strings.Join(tuples, ", ")), s.rows("NULL"))
		s.query("DROP TABLE t")
	}
}

func testKeys(s session) {
	s.query("CREATE TABLE T (other INT)")
	for _, keys := range []string{"PRIMARY KEY (b, a), UNIQUE (a, b)", "PRIMARY KEY (c(2), a)", "UNIQUE z (b, a), UNIQUE y (a, b)", "UNIQUE (d)",
		"UNIQUE (d), UNIQUE (c(2)), UNIQUE (b)", "UNIQUE (c(2))", "PRIMARY KEY (b DESC, a)", "j JSON"} {
		if keys == "j JSON" {
			s.query("SET @unused = 0 /*!80030 , sql_generate_invisible_primary_key = ON */")
		}
		s.query("CREATE TABLE t (a INT NOT NULL, b INT NOT NULL, c VARCHAR(9) NOT NULL, d INT, `я ``.` INT, " + keys + ")")
		s.expect(s.logged("INSERT INTO t () VALUES ()"), s.rows("a"))
		s.query("DROP TABLE t")
	}
}

func testOldTimes(s session) {
	s.query("SET GLOBAL mysql56_temporal_format = OFF")
	s.query("CREATE TABLE t (v DATETIME(3))")
	s.query("SET GLOBAL mysql56_temporal_format = ON")
	_, catalogErr := Options{}.Describe(s.columns())
	_, logErr := s.logged("INSERT INTO t VALUES (NOW())").decoder(s.t, s.server, s, nil)
	if strings.Count(fmt.Sprint(catalogErr, logErr), "FORCE") != 2 {
		s.t.Errorf("got %v and %v", catalogErr, logErr)
	}
	s.query("ALTER TABLE t FORCE")
	rows := s.rows("v")
	s.expect(s.logged("DELETE FROM t"), rows)
}

// testPartialUpdates returns the updates that the server has logged as changes.
func testPartialUpdates(s session) (partial []sample) {
	const filler = "a long text that makes the changes smaller than the document"
	const document = `'{"a": [1, [2.0, "three"], {"a": null}], "b c": {"a": "text", "é\\"": [true]}, "filler": "` + filler + `"}'`
	s.query("SET binlog_row_value_options = PARTIAL_JSON")
	s.query("CREATE TABLE t (id INT PRIMARY KEY, unset JSON NOT NULL, absent JSON, j JSON, n INT)")
	random := rand.New(rand.NewPCG(3, 4))
	query := s.selectAll()
	for i := range 3000 {
		if i%4 == 0 {
			s.query("REPLACE INTO t (id, j, n) VALUES (1, " + document + ", 0)")
		}
		before := s.query(query)
		logged := s.logged("UPDATE t SET n = n + 1, j = " + randomChange(random, randomChange(random, "j")))
		logged = s.expect(logged, append(before, s.query(query)...))
		if strings.Count(string(logged.Rows), filler) == 1 && strings.Contains(string(logged.Rows), "$.") {
			partial = append(partial, logged)
		}
	}
	if len(partial) < 500 {
		s.t.Fatalf("only %d updates were partial", len(partial))
	}
	return partial
}

func randomChange(random *rand.Rand, document string) string {
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	path := pick("$.a", "$.a", `$."b c"`, "$.new", "$[0].a")
	for range random.IntN(3) {
		path += pick(".a", ".é", `."é\\""`, `.""`, `."\\n["`, "[0]", "[1]", "[2]", "[9]", "[last]", "[last-1]", "[last-9]")
	}
	function := pick("SET", "SET", "REPLACE", "REMOVE")
	if function == "REMOVE" {
		return fmt.Sprintf("JSON_REMOVE(%s, '%s')", document, path)
	}
	return fmt.Sprintf("JSON_%s(%s, '%s', %s)", function, document, path, pick("7", "1.50", "1e20", "'<\\n'", "NULL", "JSON_ARRAY()", "JSON_OBJECT('a', 1)", "DATE'2020-01-02'"))
}
