package mutations

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../../.."

// A mutation is a patch that was applied in memory.
type mutation struct {
	file      string // from the root
	source    string // of the file, with the bug
	variables []string
	pkg       string
	test      string
}

// A patch has one hunk without context, so that it survives edits of the lines around it.
var patchFormat = regexp.MustCompile(`\nTest: ((?:\w+=\S+ )*)(\S+) (\w+)\n(?s:.*)\n\+\+\+ b/(\S+)\n@@.*\n((?:-.*\n)+)((?:\+.*\n)*)$`)

var diffMarks = regexp.MustCompile(`(?m)^[-+]`)

func forEachMutation(t *testing.T, check func(*testing.T, mutation)) {
	patches, err := filepath.Glob("*.patch")
	if err != nil || len(patches) == 0 {
		t.Fatalf("found no patches: %v", err)
	}
	for _, patch := range patches {
		t.Run(strings.TrimSuffix(patch, ".patch"), func(t *testing.T) { check(t, apply(t, patch)) })
	}
}

func apply(t *testing.T, patch string) mutation {
	parts := patchFormat.FindStringSubmatch(read(t, patch))
	if parts == nil {
		t.Fatal("a patch needs a line with Test:, and one hunk of git diff -U0 that removes or replaces lines")
	}
	m := mutation{variables: strings.Fields(parts[1]), pkg: parts[2], test: parts[3], file: parts[4]}
	removed := "\n" + diffMarks.ReplaceAllString(parts[5], "")
	added := "\n" + diffMarks.ReplaceAllString(parts[6], "")
	original := read(t, filepath.Join(root, m.file))
	if n := strings.Count(original, removed); n != 1 {
		t.Fatalf("%s has these lines %d times, not once; update %s:%s", m.file, n, patch, removed)
	}
	m.source = strings.Replace(original, removed, added, 1)
	return m
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPatchesApplyAndNameATest(t *testing.T) {
	forEachMutation(t, func(t *testing.T, m mutation) {
		files, err := filepath.Glob(filepath.Join(root, m.pkg, "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if strings.Contains(read(t, file), "\nfunc "+m.test+"(") {
				return
			}
		}
		t.Errorf("%s has no test %s", m.pkg, m.test)
	})
}
