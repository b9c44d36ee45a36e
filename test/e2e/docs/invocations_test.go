//go:build manual && unix

package docs

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

var (
	// invocation matches moldau at the start of a command, with its arguments up to any shell syntax.
	invocation  = regexp.MustCompile("(?m)(?:^|[`|(;&]|sudo|bin/) *moldau((?: +[a-z][a-z-]*\\b)*)([^`|;&#)\n]*)")
	quotedText  = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	longFlag    = regexp.MustCompile(` (--[a-z][a-z0-9-]*)`)
	helpOfGroup = regexp.MustCompile(`(?m)^  (moldau[a-z -]*) \[command\]$`)
)

// checkInvocations checks the commands that users' pages name, in prose and in blocks, against
// the binary's help. That covers the blocks which are skipped.
func checkInvocations(t *testing.T, binary string) {
	helps := map[string]string{}
	for _, page := range append(guides(t), pagesIn(t, "docs/reference")...) {
		for _, e := range splitMarkdown(readPage(t, page)) {
			for _, m := range invocation.FindAllStringSubmatch(commandsIn(e), -1) {
				words := strings.TrimSpace(m[1])
				if _, known := helps[words]; !known {
					output, _ := exec.Command(binary, append(strings.Fields(words), "--help")...).Output()
					helps[words] = string(output)
				}
				if err := checkInvocation(words, m[2], helps[words]); err != nil {
					t.Errorf("%s:%d: moldau %s: %v", page, e.line, words, err)
				}
			}
		}
	}
}

// commandsIn returns the text of a shell block, or the code spans of a line of prose.
func commandsIn(e element) string {
	switch {
	case !e.fenced:
		return strings.Join(codeSpan.FindAllString(e.text, -1), "\n")
	case e.language == "sh":
		return strings.ReplaceAll(e.text, "\\\n", " ")
	}
	return ""
}

// checkInvocation compares an invocation with the help of the longest command that its words name.
func checkInvocation(words, arguments, help string) error {
	if help == "" {
		return errors.New("no such command")
	}
	if group := helpOfGroup.FindStringSubmatch(help); group != nil && len(strings.Fields(words)) >= len(strings.Fields(group[1])) {
		return fmt.Errorf("%s has no such command", group[1])
	}
	for _, m := range longFlag.FindAllStringSubmatch(quotedText.ReplaceAllString(arguments, ""), -1) {
		if !strings.Contains(help, " "+m[1]+" ") {
			return fmt.Errorf("no flag %s", m[1])
		}
	}
	return nil
}
