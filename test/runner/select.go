//go:build unix

package main

import (
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"
)

func where(suites []suite, keep func(suite) bool) []suite {
	return slices.DeleteFunc(slices.Clone(suites), func(s suite) bool { return !keep(s) })
}

func ofStages(table []suite, stages ...stage) []suite {
	return where(table, func(s suite) bool { return slices.Contains(stages, s.stage) })
}

// named returns the suites that match a pattern, in the table's order. A pattern that matches no
// name is tried as a prefix, and must then match.
func named(table []suite, patterns []string) ([]suite, error) {
	var found []suite
	for _, pattern := range patterns {
		matched := matching(table, pattern)
		if len(matched) == 0 {
			matched = matching(table, pattern+"-*")
		}
		if len(matched) == 0 {
			return nil, fmt.Errorf("no suite matches %q; make suites lists them", pattern)
		}
		found = append(found, matched...)
	}
	return where(table, func(s suite) bool { return contains(found, s) }), nil
}

func matching(table []suite, pattern string) []suite {
	return where(table, func(s suite) bool {
		ok, _ := path.Match(pattern, s.name) // a malformed pattern matches nothing
		return ok
	})
}

func contains(suites []suite, s suite) bool {
	return slices.ContainsFunc(suites, func(other suite) bool { return other.name == s.name })
}

// filter applies two comma-separated lists of patterns.
func filter(suites []suite, only, skip string) ([]suite, error) {
	isComma := func(r rune) bool { return r == ',' }
	wanted, err := named(suites, strings.FieldsFunc(only, isComma))
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	skipped, err := named(suites, strings.FieldsFunc(skip, isComma))
	if err != nil {
		return nil, fmt.Errorf("-skip: %w", err)
	}
	if only == "" {
		wanted = suites
	}
	wanted = where(wanted, func(s suite) bool { return !contains(skipped, s) })
	if len(wanted) == 0 {
		return nil, fmt.Errorf("-skip=%s leaves no suite to run", skip)
	}
	return wanted, nil
}

// changed returns the suites with a path that differs from the commit base.
func changed(suites []suite, base string) ([]suite, error) {
	var touched []suite
	for _, s := range suites {
		files, err := git(append([]string{"diff", "--name-only", "--no-renames", base, "--"}, s.paths...)...)
		if err != nil {
			return nil, err
		}
		if files != "" {
			touched = append(touched, s)
		}
	}
	return touched, nil
}

func git(args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
