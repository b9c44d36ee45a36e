//go:build unix

package main

import (
	_ "embed"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

//go:embed suites.txt
var tableText string

// A stage says when a suite runs. suites.txt describes each.
type stage string

const (
	stageCI    stage = "ci"
	stageCheck stage = "check"
	stageFull  stage = "full"
	stageNamed stage = "named"
)

// A kind says what may run beside a suite. suites.txt describes each.
type kind string

const (
	inLane     kind = "lane"
	fixedPorts kind = "fixed"
	alone      kind = "alone"
)

// A suite is a row of suites.txt.
type suite struct {
	heading     string
	name        string
	stage       stage
	kind        kind
	description string
	command     string
	needs       string   // arguments of the function needs in test/harness/needs.sh
	paths       []string // git pathspecs
	seed        string   // the default of SEED: a number, "random", or empty
}

func parseTable(text string) ([]suite, error) {
	var table []suite
	heading := ""
	for i, line := range strings.Split(text, "\n") {
		var err error
		switch {
		case strings.HasPrefix(line, "## "):
			heading = strings.TrimPrefix(line, "## ")
		case strings.TrimSpace(line) == "" || line[0] == '#':
		case line[0] == ' ' && len(table) > 0:
			err = table[len(table)-1].set(line)
		default:
			table, err = appendRow(table, heading, line)
		}
		if err != nil {
			return nil, fmt.Errorf("test/runner/suites.txt:%d: %w", i+1, err)
		}
	}
	for _, s := range table {
		if s.command == "" {
			return nil, fmt.Errorf("test/runner/suites.txt: %s has no line with run", s.name)
		}
		if (s.stage == stageCheck) != (len(s.paths) > 0) {
			return nil, fmt.Errorf("test/runner/suites.txt: %s: the rows of the stage check have paths, and no others do", s.name)
		}
	}
	return table, nil
}

func appendRow(table []suite, heading, line string) ([]suite, error) {
	words := strings.Fields(line)
	if len(words) < 4 {
		return nil, fmt.Errorf("%q is not NAME STAGE KIND DESCRIPTION", line)
	}
	s := suite{
		heading:     heading,
		name:        words[0],
		stage:       stage(words[1]),
		kind:        kind(words[2]),
		description: strings.Join(words[3:], " "),
	}
	switch {
	case !slices.Contains([]stage{stageCI, stageCheck, stageFull, stageNamed}, s.stage):
		return nil, fmt.Errorf("unknown stage %q", s.stage)
	case !slices.Contains([]kind{inLane, fixedPorts, alone}, s.kind):
		return nil, fmt.Errorf("unknown kind %q", s.kind)
	case slices.ContainsFunc(table, func(other suite) bool { return other.name == s.name }):
		return nil, fmt.Errorf("%s is listed twice", s.name)
	}
	return append(table, s), nil
}

// set applies an indented line of the suite's row.
func (s *suite) set(line string) error {
	key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
	value = strings.TrimSpace(value)
	switch key {
	case "run":
		s.command = value
	case "needs":
		s.needs = value
	case "paths":
		s.paths = append(s.paths, strings.Fields(value)...)
	case "seed":
		s.seed = value
	default:
		return fmt.Errorf("unknown key %q; choose from run, needs, paths and seed", key)
	}
	return nil
}

func printTable(out io.Writer, table []suite) error {
	columns := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, s := range table {
		if i == 0 || s.heading != table[i-1].heading {
			fmt.Fprintf(columns, "\n%s\n", s.heading)
		}
		needs := ""
		if s.needs != "" {
			needs = " (needs " + strings.Join(strings.Fields(s.needs), ", ") + ")"
		}
		fmt.Fprintf(columns, "  %s\t%s\t%s%s\n", s.name, s.stage, s.description, needs)
	}
	return columns.Flush()
}
