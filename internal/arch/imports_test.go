package arch

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/moldau/moldau/"

// rule says what a package may import. The standard library is always allowed, except "log".
type rule struct {
	floor    int      // imports within the module must go to a lower floor
	peers    []string // or to one of these packages on the same floor
	internal bool     // whether packages below internal/ may be imported

	restricted bool     // whether imports are further limited to allowed
	allowed    []string // import paths; those of this module without its name
}

// layer is the rule of a package that is built from internal packages.
func layer(floor int, peers ...string) rule {
	return rule{floor: floor, peers: peers, internal: true}
}

// public is the rule of a package that uses Moldau as any other module can: without internal/.
func public(floor int, peers ...string) rule { return rule{floor: floor, peers: peers} }

// only limits a package to the standard library and the given imports.
func (r rule) only(imports ...string) rule {
	r.restricted, r.allowed = true, imports
	return r
}

// checkImport returns why the package in dir may not import path, or nil.
func checkImport(table map[string]rule, dir, path string) error {
	from := table[dir]
	to, ours := strings.CutPrefix(path, module)
	host, _, _ := strings.Cut(path, "/")
	switch {
	case path == "log" && strings.HasPrefix(dir, "internal/"):
		return errors.New("imports the standard log: use log/slog")
	case !strings.Contains(host, "."):
		return nil
	case from.restricted && !slices.Contains(from.allowed, to):
		return fmt.Errorf("imports %s: it is limited to the standard library and %q", to, from.allowed)
	case !ours:
		return nil
	case !from.internal && strings.HasPrefix(to, "internal/"):
		return fmt.Errorf("imports %s: it may import nothing from internal/", to)
	}
	target, listed := table[to]
	switch {
	case !listed:
		return fmt.Errorf("imports %s, which is not in the table of packages", to)
	case target.floor > from.floor, target.floor == from.floor && !slices.Contains(from.peers, to):
		return fmt.Errorf("(floor %d) imports %s (floor %d): imports go down only", from.floor, to, target.floor)
	}
	return nil
}

func TestImportsFollowTheTable(t *testing.T) {
	for _, s := range sources(t) {
		if _, listed := packages[s.dir]; !listed {
			t.Errorf("%s: add %s to the table in internal/arch/packages_test.go", s.path, s.dir)
			continue
		}
		if s.isTest() {
			continue
		}
		for _, im := range s.file.Imports {
			path, err := strconv.Unquote(im.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			if err := checkImport(packages, s.dir, path); err != nil {
				t.Errorf("%s %v", s.path, err)
			}
		}
	}
}

func TestCheckImport(t *testing.T) {
	const kgo = "github.com/twmb/franz-go/pkg/kgo"
	table := map[string]rule{
		"internal/a": layer(0),
		"internal/b": layer(0, "internal/a"),
		"internal/c": layer(1),
		"library":    public(2),
		"console":    public(3).only(kgo, "library"),
	}
	for _, tt := range []struct{ dir, path, want string }{
		{"internal/c", module + "internal/a", ""},
		{"internal/b", module + "internal/a", ""},
		{"internal/a", module + "internal/b", "imports go down only"},
		{"internal/a", module + "internal/c", "imports go down only"},
		{"internal/c", module + "internal/unlisted", "not in the table"},
		{"internal/c", "log", "use log/slog"},
		{"library", kgo, ""},
		{"library", module + "internal/a", "nothing from internal/"},
		{"console", "net/http", ""},
		{"console", kgo, ""},
		{"console", module + "library", ""},
		{"console", "github.com/twmb/franz-go/pkg/kadm", "it is limited to"},
	} {
		err := checkImport(table, tt.dir, tt.path)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s importing %s: %v, want %q", tt.dir, tt.path, err, tt.want)
		}
	}
}
