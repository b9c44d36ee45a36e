package certs

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
)

// javaRows returns the rows of one kind in testdata/principals.tsv, without the first column.
func javaRows(t testing.TB, kind string) (rows [][]string) {
	text, err := os.ReadFile("testdata/principals.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t"); fields[0] == kind {
			rows = append(rows, fields[1:])
		}
	}
	if len(rows) == 0 {
		t.Fatalf("no rows of kind %s", kind)
	}
	return rows
}

func TestNamesAreJavas(t *testing.T) {
	for _, row := range javaRows(t, "name") {
		der, _ := hex.DecodeString(row[0])
		if got, err := DistinguishedName(der); got != row[1] || err != nil {
			t.Errorf("%s: got %q, %v; want %q", row[0], got, err, row[1])
		}
	}
}

func TestRulesAreKafkas(t *testing.T) {
	for _, row := range javaRows(t, "map") {
		rules, err := ParseRules(row[0])
		got := ""
		if err == nil {
			got, err = rules.Map(row[1])
		}
		if err != nil {
			got = "(rejected)"
		}
		if got != row[2] {
			t.Errorf("%s of %s: got %q, %v; want %q", row[0], row[1], got, err, row[2])
		}
	}
}

// What Kafka would skip, or Go would read differently, is an error.
func TestRulesThatAreRejected(t *testing.T) {
	for _, text := range []string{"RULE:CN=(.*)/$1,DEFAULT", "rule:a/b/,DEFAULT", "RULE:(?!x).*/a/", "RULE:[a-z&&[^x]]+/a/", "DEFAULT DEFAULT"} {
		if _, err := ParseRules(text); err == nil || !strings.HasPrefix(err.Error(), "rule 1: ") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func FuzzRules(f *testing.F) {
	for _, row := range javaRows(f, "map") {
		f.Add(row[0], row[1])
	}
	f.Fuzz(func(t *testing.T, text, dn string) {
		rules, err := ParseRules(text)
		if err != nil {
			return
		}
		longer, err := ParseRules(text + ",DEFAULT")
		if err != nil || len(longer) != len(rules)+1 {
			t.Fatalf("appending DEFAULT gave %d rules, %v", len(longer), err)
		}
		want, err := rules.Map(dn)
		if err != nil {
			want = dn
		}
		if got, err := longer.Map(dn); got != want || err != nil {
			t.Fatalf("with DEFAULT appended: got %q, %v; want %q", got, err, want)
		}
	})
}

func FuzzDistinguishedName(f *testing.F) {
	for _, row := range javaRows(f, "name") {
		der, _ := hex.DecodeString(row[0])
		f.Add(der)
	}
	f.Fuzz(func(t *testing.T, der []byte) {
		if name, _ := DistinguishedName(der); strings.Contains(name, "\x00") {
			t.Fatalf("%q has an unescaped NUL", name)
		}
	})
}
