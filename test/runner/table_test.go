//go:build unix

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../.."

func names(suites []suite) string {
	var all []string
	for _, s := range suites {
		all = append(all, s.name)
	}
	return strings.Join(all, " ")
}

func mustParse(t *testing.T, text string) []suite {
	t.Helper()
	table, err := parseTable(text)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

var (
	scriptPath  = regexp.MustCompile(`(?:test|\.ci)/[\w/.-]+`)
	packageName = regexp.MustCompile(`PKG=(\S+)`)
)

// A path that was renamed would keep its suite out of .ci/run without a word.
func TestPathsOfTheTableExist(t *testing.T) {
	for _, s := range mustParse(t, tableText) {
		paths := append(scriptPath.FindAllString(s.command, -1), s.paths...)
		if match := packageName.FindStringSubmatch(s.command); match != nil {
			paths = append(paths, match[1])
		}
		for _, path := range paths {
			if _, err := os.Stat(filepath.Join(root, path)); err != nil && !strings.Contains(path, "*") {
				t.Errorf("%s: %v", s.name, err)
			}
		}
	}
}

func TestBadTables(t *testing.T) {
	for text, want := range map[string]string{
		"a full lane":                               "is not NAME STAGE KIND DESCRIPTION",
		"a soon lane Does":                          "unknown stage",
		"a full quick Does":                         "unknown kind",
		"a full lane Does":                          "no line with run",
		"a full lane Does\n  go true":               ":2: unknown key",
		"a check lane Does\n  run true":             "have paths",
		"a ci lane Does\n  run true\na ci lane Too": "listed twice",
	} {
		if _, err := parseTable(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestSelection(t *testing.T) {
	table := []suite{{name: "a"}, {name: "a-1"}, {name: "b-1"}, {name: "b-2"}}
	for _, tt := range []struct{ only, skip, want string }{
		{only: "a", want: "a"},
		{only: "b", want: "b-1 b-2"},
		{only: "b-2,*-1", skip: "a-1", want: "b-1 b-2"},
		{skip: "a*", want: "b-1 b-2"},
	} {
		if got, err := filter(table, tt.only, tt.skip); names(got) != tt.want {
			t.Errorf("%+v: got %q, %v", tt, names(got), err)
		}
	}
	if _, err := filter(table, "a", "a"); err == nil {
		t.Error("an empty selection is accepted")
	}
	if _, err := named(table, []string{"a", "gone"}); err == nil || !strings.Contains(err.Error(), `no suite matches "gone"`) {
		t.Errorf("an unknown name: %v", err)
	}
}
