package docs

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tutorial lists the pages whose commands are run, in reading order.
var tutorial = []string{
	"README.md",
	"docs/start/run.md",
	"docs/start/configure.md",
	"docs/start/cluster.md",
	"docs/start/migrate.md",
	"docs/start/troubleshoot.md",
	"docs/use/connect/README.md",
}

// A step is one thing that the reader of a page does or sees.
type step struct {
	line   int
	action string // "run", or the word of a directive: see the package comment
	text   string // the code block
}

var directive = regexp.MustCompile(`^<!-- test: (\S+) *(.*?) *-->$`)

func parseSteps(page string) ([]step, error) {
	var steps []step
	elements := splitMarkdown(page)
	for i := 0; i < len(elements); i++ {
		e := elements[i]
		m := directive.FindStringSubmatch(e.text)
		switch {
		case e.fenced && e.language == "sh":
			steps = append(steps, step{e.line, "run", e.text})
		case e.fenced && slices.Contains([]string{"", "bash", "shell", "console"}, e.language):
			return nil, fmt.Errorf("line %d: this block would not be run; mark it as sh, or as text", e.line)
		case m == nil: // prose, or a block in another language
		case m[1] == "interrupt":
			steps = append(steps, step{e.line, m[1], ""})
		case !slices.Contains([]string{"background", "skip", "output"}, m[1]):
			return nil, fmt.Errorf("line %d: unknown directive %q", e.line, m[1])
		case m[1] == "skip" && m[2] == "":
			return nil, fmt.Errorf("line %d: skip needs a reason", e.line)
		case i+1 == len(elements) || !elements[i+1].fenced:
			return nil, fmt.Errorf("line %d: a code block must start on the next line", e.line)
		default:
			i++
			steps = append(steps, step{elements[i].line, m[1], elements[i].text})
		}
	}
	return steps, nil
}

func readSteps(t *testing.T, page string) []step {
	t.Helper()
	steps, err := parseSteps(readFile(t, filepath.Join(root, page)))
	if err != nil {
		t.Fatalf("%s: %v", page, err)
	}
	return steps
}

func TestEveryQuickstartPageIsRun(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join(root, "docs", "start", "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range pages {
		if page := "docs/start/" + filepath.Base(path); !slices.Contains(tutorial, page) {
			t.Errorf("%s is missing from the list of pages whose commands are run", page)
		}
	}
	for _, page := range tutorial {
		if !slices.ContainsFunc(readSteps(t, page), func(s step) bool { return s.action == "run" }) {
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
	}, "\n"))
	want := []step{{2, "background", "serve\n"}, {5, "run", "a\nb\n"}, {10, "output", "c\n"}, {17, "skip", "d\n"}, {20, "interrupt", ""}}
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
