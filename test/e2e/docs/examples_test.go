package docs

import (
	"path/filepath"
	"strings"
	"testing"
)

// The code on the transactions page must be an excerpt of the programs that `make suite NAME=frameworks` runs.
func TestTransactionsPageQuotesTheExamples(t *testing.T) {
	programs := map[string]string{
		"go":     "examples/transactions/go/main.go",
		"java":   "examples/transactions/java/src/main/java/Uppercase.java",
		"python": "examples/transactions/python/uppercase.py",
	}
	quoted := map[string]bool{}
	for _, block := range splitMarkdown(readFile(t, filepath.Join(root, "docs", "use", "transactions.md"))) {
		program, ok := programs[block.language]
		if !ok || block.text == "" {
			continue
		}
		quoted[block.language] = true
		if !isExcerpt(block.text, readFile(t, filepath.Join(root, program))) {
			t.Errorf("docs/use/transactions.md:%d: the code differs from %s; copy it from there", block.line, program)
		}
	}
	for language, program := range programs {
		if !quoted[language] {
			t.Errorf("docs/use/transactions.md has no code from %s", program)
		}
	}
}

func TestConnectorPageQuotesTheExample(t *testing.T) {
	var source string
	for _, name := range []string{"main.go", "inbox.go", "inbox_test.go"} {
		source += readFile(t, filepath.Join(root, "examples", "connector", name))
	}
	for _, block := range splitMarkdown(readFile(t, filepath.Join(root, "docs", "use", "connect", "sdk.md"))) {
		if block.language == "go" && !isExcerpt(block.text, source) {
			t.Errorf("docs/use/connect/sdk.md:%d: the code differs from examples/connector; copy it from there", block.line)
		}
	}
}

// isExcerpt reports whether the lines of code are consecutive lines of source, either as they are or
// indented by up to four levels.
func isExcerpt(code, source string) bool {
	var indents []string
	for level := range 5 {
		indents = append(indents, strings.Repeat("\t", level), strings.Repeat("    ", level))
	}
	for _, indent := range indents {
		indented := "\n"
		for line := range strings.Lines(code) {
			if line != "\n" {
				indented += indent
			}
			indented += line
		}
		if strings.Contains("\n"+source, indented) {
			return true
		}
	}
	return false
}
