package main

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/cli"
)

var (
	helpAliases = regexp.MustCompile(`(?m)^Aliases:\n +(.*)$`)
	helpFlag    = regexp.MustCompile(`(?m)^  (?:-(\w),|   ) --([\w-]+)(?: (\S+))?  .*?(?: \(default (.*)\))?$`)
)

// describeCommand adds a command with its aliases and flags, and all commands below it.
func describeCommand(t *testing.T, f facts, path []string) {
	name := strings.Join(append([]string{"moldau"}, path...), " ")
	help := printedBy(t, slices.Concat(path, []string{"--help"}))
	f.add("command " + name)
	if m := helpAliases.FindStringSubmatch(help); m != nil {
		for alias := range strings.SplitSeq(m[1], ", ") {
			f.add("command "+name, "name="+alias)
		}
	}
	_, flags, _ := strings.Cut(help, "\nFlags:\n")
	for _, m := range helpFlag.FindAllStringSubmatch(flags, -1) {
		subject := "flag " + name + " --" + m[2]
		f.add(subject, "type="+m[3], "default="+m[4]) // both are empty for a boolean that is off
		if m[1] != "" {
			f.add(subject, "shorthand="+m[1])
		}
	}
	if !strings.Contains(help, name+" [command]\n") {
		return
	}
	for line := range strings.Lines(printedBy(t, slices.Concat([]string{"__complete"}, path, []string{""}))) {
		if sub, _, ok := strings.Cut(line, "\t"); ok {
			describeCommand(t, f, slices.Concat(path, []string{sub}))
		}
	}
}

// printedBy runs a command that needs no broker in this process.
func printedBy(t *testing.T, args []string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	if status := (&cli.Program{Stdout: &stdout, Stderr: &stderr}).Main(t.Context(), args); status != 0 {
		t.Fatalf("moldau %q: exit status %d: %s", args, status, &stderr)
	}
	return stdout.String()
}
