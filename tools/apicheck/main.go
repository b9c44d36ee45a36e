// Command apicheck lists the changes that break programs written against an older source tree.
//
//	apicheck OLD_DIR NEW_DIR PATTERN...
//
// It compares the packages that match the patterns in OLD_DIR, except for internal ones and commands.
// The exit status is 1 if one of them is gone or has an incompatible change.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	flag.Parse()
	if flag.NArg() < 3 {
		fmt.Fprintln(os.Stderr, "usage: apicheck OLD_DIR NEW_DIR PATTERN...")
		os.Exit(2)
	}
	if err := check(flag.Arg(0), flag.Arg(1), flag.Args()[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func check(oldDir, newDir string, patterns []string) error {
	released, err := loadPublic(oldDir, patterns)
	if err != nil {
		return err
	}
	current, err := loadPublic(newDir, patterns)
	if err != nil {
		return err
	}
	var breaks []error
	for _, path := range slices.Sorted(maps.Keys(released)) {
		if current[path] == nil {
			breaks = append(breaks, fmt.Errorf("%s: package removed", path))
			continue
		}
		for _, change := range apidiff.Changes(released[path], current[path]).Changes {
			if !change.Compatible {
				breaks = append(breaks, fmt.Errorf("%s: %s", path, change.Message))
			}
		}
	}
	return errors.Join(breaks...)
}

// loadPublic returns the packages that other modules can import, by path.
func loadPublic(dir string, patterns []string) (map[string]*types.Package, error) {
	cfg := &packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes}
	loaded, err := packages.Load(cfg, patterns...)
	if err != nil {
		return nil, err
	}
	if n := packages.PrintErrors(loaded); n > 0 {
		return nil, fmt.Errorf("%s: %d errors", dir, n)
	}
	public := map[string]*types.Package{}
	for _, p := range loaded {
		if p.Name != "main" && !slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			public[p.PkgPath] = p.Types
		}
	}
	if len(public) == 0 {
		return nil, fmt.Errorf("%s: no public package matches %q", dir, patterns)
	}
	return public, nil
}
