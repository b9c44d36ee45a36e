//go:build unix

package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

func TestVariables(t *testing.T) {
	for _, name := range append([]string{"MAKEFLAGS"}, suiteVariables...) {
		t.Setenv(name, "N=1")
	}
	dropVariables(io.Discard)
	if got := givenVariables() + os.Getenv("MAKEFLAGS"); got != "" {
		t.Errorf("%s was not dropped", got)
	}
	for name, value := range map[string]string{
		"MAKEFLAGS": `s --jobserver-auth=3,4 -- PORT=5 NAME=a FULL=-keep\ -only=a CLIENTS=a\ b`,
		"PORT":      "5",
		"NAME":      "a",
		"FULL":      "-keep -only=a",
		"CLIENTS":   "a b",
		"TESTS":     "it's$|b",
	} {
		t.Setenv(name, value)
	}
	if got := givenVariables(); got != `CLIENTS='a b' PORT=5 TESTS='it'\''s$$|b'` {
		t.Error(got)
	}
}

func TestVariablesOfScriptsAreListed(t *testing.T) {
	places := []string{"KAFKA_JARS", "MYSQL_BIN", "OPENSEARCH_JARS", "PORT", "RESULTS", "TMPDIR", "XDG_CACHE_HOME"}
	withDefault := regexp.MustCompile(`\$\{([A-Z][A-Z_0-9]*):?[-+=]`)
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{"node_modules", "results"}, entry.Name()):
			return fs.SkipDir
		case filepath.Ext(path) != ".sh" && entry.Name() != "suites.txt":
			return nil
		}
		script, err := os.ReadFile(path)
		for _, match := range withDefault.FindAllStringSubmatch(string(script), -1) {
			if !slices.Contains(suiteVariables, match[1]) && !slices.Contains(places, match[1]) {
				t.Errorf("%s reads %s; add it to suiteVariables", path, match[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
