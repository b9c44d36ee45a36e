package manifest

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	// expandedMax bounds the size of all documents with their aliases written out, where each value
	// counts as its text plus valueBytes.
	expandedMax = 128 << 20
	valueBytes  = 16
)

// plainTags are the tags that leave a value as it is written.
var plainTags = []string{"!!map", "!!seq", "!!str", "!!int", "!!float", "!!bool", "!!null", "!!timestamp", "!!merge"}

// A Parser splits files into documents. Its limit applies to all of them together. The zero value
// is ready for use.
type Parser struct {
	expanded int
	anchors  map[*yaml.Node]int // the expanded size of each anchored value whose end has been seen
}

// Parse returns the documents of s that are not empty. Their aliases have no cycle.
func (p *Parser) Parse(s Source) ([]Position, error) {
	p.anchors = make(map[*yaml.Node]int)
	// Files that were joined with cat have a byte order mark at the start of each part.
	decoder := yaml.NewDecoder(strings.NewReader(strings.ReplaceAll(s.Text, "\n\uFEFF", "\n")))
	var documents []Position
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, syntaxError(s, err)
		}
		root := document.Content[0]
		if err := p.measure(s.Name, root); err != nil {
			return nil, err
		}
		if at := (Position{File: s.Name}).child(root, root.Line); !at.IsNull() {
			documents = append(documents, at)
		}
	}
}

// measure adds the expanded size of n, in time that is linear in its text.
func (p *Parser) measure(file string, n *yaml.Node) error {
	at := Position{File: file, Line: n.Line}
	before := p.expanded
	p.expanded += valueBytes + len(n.Value) + p.anchors[n.Alias]
	switch {
	case p.expanded > expandedMax:
		return at.Errorf("with their aliases written out, the files exceed the limit of %d MiB; apply them in parts", expandedMax>>20)
	case n.Kind == yaml.AliasNode && p.anchors[n.Alias] == 0:
		return at.Errorf("the alias *%s is inside the value that it stands for", n.Value)
	case n.Kind != yaml.AliasNode && !slices.Contains(plainTags, n.Tag):
		return at.Errorf("YAML tags are not supported; put a value that starts with ! in quotes")
	}
	for _, child := range n.Content {
		if err := p.measure(file, child); err != nil {
			return err
		}
	}
	if n.Anchor != "" {
		p.anchors[n] = p.expanded - before
	}
	return nil
}

var (
	syntaxPattern = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)$`)
	anchorPattern = regexp.MustCompile(`^unknown anchor '(.*)' referenced`)
)

// mistakes are common causes of syntax errors that the library does not name.
var mistakes = []struct {
	pattern *regexp.Regexp
	advice  string
}{
	{regexp.MustCompile(`^ *\t`), "a tab; indent with spaces"},
	{regexp.MustCompile(`^[^#]*\x{a0}`), "a no-break space; replace it with a space"},
	{regexp.MustCompile("^```"), "a Markdown fence; delete it"},
	{regexp.MustCompile(`^<{7} `), "the marker of a merge conflict; resolve that"},
	{regexp.MustCompile(`: \*\s*([,}]|$)`), `a bare *; write "*"`},
	{regexp.MustCompile(`\{.*: \$\{`), "a reference inside braces; put it in quotes"},
}

// syntaxError rewrites an error of the YAML library, which has a line for most problems.
func syntaxError(s Source, err error) error {
	parts := syntaxPattern.FindStringSubmatch(err.Error())
	line, _ := strconv.Atoi(parts[1])
	if anchor := anchorPattern.FindStringSubmatch(parts[2]); anchor != nil {
		before, _, _ := strings.Cut(s.Text, "*"+anchor[1])
		line = 1 + strings.Count(before, "\n")
	}
	at := Position{File: s.Name, Line: max(line, 1)}
	for i, text := range strings.Split(s.Text, "\n") {
		for _, m := range mistakes {
			if i+2 >= at.Line && m.pattern.MatchString(text) { // the library may notice it a line late
				return at.Errorf("invalid YAML: %s; line %d has %s", parts[2], i+1, m.advice)
			}
		}
	}
	return at.Errorf("invalid YAML here or below: %s; check the indentation and the quotes", parts[2])
}
