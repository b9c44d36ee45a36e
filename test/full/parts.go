//go:build unix

package main

import (
	_ "embed"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

//go:embed parts.txt
var partList string

// A kind says what may run beside a part. parts.txt describes each.
type kind string

const (
	inLane     kind = "lane"
	fixedPorts kind = "fixed"
	alone      kind = "alone"
	excepted   kind = "except"
)

type part struct {
	target string
	kind   kind
}

// The Makefile's targets below this heading are suites.
const suitesHeading = "\n##@ Long forms\n"

var targetLine = regexp.MustCompile(`(?m)^([a-z][a-z0-9-]*):`)

func targetsOf(makefile string) []string {
	var targets []string
	for _, match := range targetLine.FindAllStringSubmatch(makefile, -1) {
		targets = append(targets, match[1])
	}
	return targets
}

// listParts returns the parts in the Makefile's order. It fails if the list leaves a suite out.
func listParts(makefile, list string) ([]part, error) {
	_, suites, found := strings.Cut(makefile, suitesHeading)
	if !found {
		return nil, fmt.Errorf("the Makefile has no heading %q", strings.TrimSpace(suitesHeading))
	}
	targets := targetsOf(makefile)
	kinds, err := classify(targets, list)
	if err != nil {
		return nil, fmt.Errorf("test/full/parts.txt: %w", err)
	}
	for _, target := range targetsOf(suites) {
		if kinds[target] == "" {
			return nil, fmt.Errorf("add the target %s to test/full/parts.txt, as a part or as an exception", target)
		}
	}
	var parts []part
	for _, target := range targets {
		if k := kinds[target]; k != "" && k != excepted {
			parts = append(parts, part{target: target, kind: k})
		}
	}
	return parts, nil
}

func classify(targets []string, list string) (map[string]kind, error) {
	kinds := map[string]kind{}
	for line := range strings.Lines(list) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		k := kind(words[0])
		if !slices.Contains([]kind{inLane, fixedPorts, alone, excepted}, k) {
			return nil, fmt.Errorf("unknown kind %q", k)
		}
		matched, err := matching(targets, words[1:])
		if err != nil {
			return nil, err
		}
		for target := range matched {
			if kinds[target] == "" {
				kinds[target] = k
			}
		}
	}
	return kinds, nil
}

// matching returns the targets that match a pattern. Each pattern must match one.
func matching(targets, patterns []string) (map[string]bool, error) {
	matched := map[string]bool{}
	for _, pattern := range patterns {
		used := false
		for _, target := range targets {
			if ok, _ := path.Match(pattern, target); ok { // a malformed pattern matches nothing
				matched[target] = true
				used = true
			}
		}
		if !used {
			return nil, fmt.Errorf("no target matches %q", pattern)
		}
	}
	return matched, nil
}

// selectParts applies two comma-separated lists of patterns.
func selectParts(parts []part, only, skip string) ([]part, error) {
	var targets []string
	for _, p := range parts {
		targets = append(targets, p.target)
	}
	isComma := func(r rune) bool { return r == ',' }
	wanted, err := matching(targets, strings.FieldsFunc(only, isComma))
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	skipped, err := matching(targets, strings.FieldsFunc(skip, isComma))
	if err != nil {
		return nil, fmt.Errorf("-skip: %w", err)
	}
	return slices.DeleteFunc(slices.Clone(parts), func(p part) bool {
		return only != "" && !wanted[p.target] || skipped[p.target]
	}), nil
}
