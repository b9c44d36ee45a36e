package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// root is the root of the repository.
var root = filepath.Join("..", "..", "..")

// An element is a fenced code block, or one line outside of code blocks.
type element struct {
	line     int // where it starts, counted from 1
	fenced   bool
	language string // of a fenced block
	text     string
}

func splitMarkdown(page string) []element {
	var all []element
	open := false
	indent := "" // of the open block, as in a list item
	for i, line := range strings.Split(page, "\n") {
		language, fence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case fence && open:
			open = false
		case fence:
			open = true
			indent, _, _ = strings.Cut(line, "```")
			all = append(all, element{line: i + 1, fenced: true, language: language})
		case open:
			all[len(all)-1].text += strings.TrimPrefix(line, indent) + "\n"
		default:
			all = append(all, element{line: i + 1, text: line})
		}
	}
	return all
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(data), "\r\n", "\n")
}
