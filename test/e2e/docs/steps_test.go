package docs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A step is one thing that the reader of a page does or sees.
type step struct {
	line     int
	action   string // "run", or the word of a directive: see the package comment
	argument string // the rest of the directive
	text     string // the code block
}

var directive = regexp.MustCompile(`^<!-- test: (\S+) *(.*?) *-->$`)

// directives holds the syntax of each directive.
var directives = map[string]struct {
	block    bool   // whether it applies to the code block on the next line
	requires string // what its argument is, if it must have one
}{
	"background": {block: true},
	"file":       {block: true, requires: "a name"},
	"output":     {block: true},
	"fails":      {block: true},
	"poll":       {block: true},
	"skip":       {block: true, requires: "a reason"},
	"given":      {requires: "a command"},
	"do":         {requires: "a command"},
	"interrupt":  {},
}

func parseSteps(page string) ([]step, error) {
	var steps []step
	elements := splitMarkdown(page)
	for i := 0; i < len(elements); i++ {
		e := elements[i]
		m := directive.FindStringSubmatch(strings.TrimSpace(e.text))
		switch {
		case e.fenced && e.language == "sh":
			steps = append(steps, step{line: e.line, action: "run", text: e.text})
		case e.fenced && slices.Contains([]string{"", "bash", "shell", "console"}, e.language):
			return nil, fmt.Errorf("line %d: this block would not be run; mark it as sh, or as text", e.line)
		case m != nil:
			s, err := applyDirective(step{line: e.line, action: m[1], argument: m[2]}, elements[i+1:])
			if err != nil {
				return nil, fmt.Errorf("line %d: %w", e.line, err)
			}
			if directives[s.action].block {
				i++
			}
			steps = append(steps, s)
		}
	}
	return steps, nil
}

// applyDirective checks a directive, and completes its step from the elements that follow it.
func applyDirective(s step, rest []element) (step, error) {
	syntax, known := directives[s.action]
	switch {
	case !known:
		return s, fmt.Errorf("unknown directive %q", s.action)
	case syntax.requires != "" && s.argument == "":
		return s, fmt.Errorf("%s needs %s", s.action, syntax.requires)
	case !syntax.block:
		return s, nil
	case len(rest) == 0 || !rest[0].fenced:
		return s, errors.New("a code block must start on the next line")
	}
	s.line = rest[0].line
	s.text = rest[0].text
	return s, nil
}

func readSteps(t *testing.T, page string) []step {
	t.Helper()
	steps, err := parseSteps(readPage(t, page))
	if err != nil {
		t.Fatalf("%s: %v", page, err)
	}
	return steps
}

func TestEveryGuideHasACommandThatIsRun(t *testing.T) {
	isRun := func(s step) bool { return slices.Contains([]string{"run", "poll", "background"}, s.action) }
	for _, page := range guides(t) {
		if !slices.ContainsFunc(readSteps(t, page), isRun) {
			t.Errorf("%s has no command that is run", page)
		}
	}
}

func TestParseSteps(t *testing.T) {
	got, err := parseSteps(strings.Join([]string{
		"<!-- test: background -->", "```sh", "serve", "```",
		"```sh", "a", "b", "```",
		"<!-- test: output -->", "```text", "c", "```",
		"```yaml", "not: run", "```",
		"<!-- test: skip needs root -->", "```sh", "d", "```",
		"<!-- test: interrupt -->",
		"<!-- test: given serve --demo -->",
		"1. An item:", "   <!-- test: file e.json -->", "   ```json", "   {", "     }", "   ```",
	}, "\n"))
	want := []step{
		{line: 2, action: "background", text: "serve\n"},
		{line: 5, action: "run", text: "a\nb\n"},
		{line: 10, action: "output", text: "c\n"},
		{line: 17, action: "skip", argument: "needs root", text: "d\n"},
		{line: 20, action: "interrupt"},
		{line: 21, action: "given", argument: "serve --demo"},
		{line: 24, action: "file", argument: "e.json", text: "{\n  }\n"},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for page, want := range map[string]string{
		"```bash\na\n```":                    "would not be run",
		"<!-- test: skip -->\n```sh\na\n```": "needs a reason",
		"<!-- test: later -->":               "unknown directive",
		"<!-- test: background -->\ntext":    "must start on the next line",
	} {
		if _, err := parseSteps(page); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", page, err, want)
		}
	}
}
