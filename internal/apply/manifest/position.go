package manifest

import (
	"fmt"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// A Position is a value in a file. Decode fills it in for a struct that embeds it. The zero
// Position belongs to something that is in no file.
type Position struct {
	File string `json:"file"`
	Line int    `json:"line"`

	node *yaml.Node // never an alias
}

// Where returns p. It gives the structs that embed a Position a common method.
func (p Position) Where() Position { return p }

// Place returns FILE:LINE.
func (p Position) Place() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Errorf returns an error that starts with the place, if there is one.
func (p Position) Errorf(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if p.File == "" {
		return err
	}
	return fmt.Errorf("%s: %w", p.Place(), err)
}

// Field returns the value of a key of the mapping at p.
func (p Position) Field(key string) (_ Position, found bool) {
	entries, _ := p.Entries() // Decode reports their problems
	for _, e := range entries {
		if e.Key == key {
			return e.Value, true
		}
	}
	return p, false
}

// Of follows keys from p. It passes over those that the file does not have.
func (p Position) Of(keys ...string) Position {
	for _, key := range keys {
		p, _ = p.Field(key)
	}
	return p
}

// Path returns a path that is written in p's file, relative to which it is meant.
func (p Position) Path(written string) string {
	if filepath.IsAbs(written) {
		return written
	}
	return filepath.Join(filepath.Dir(p.File), written)
}

// IsNull reports whether the value is left out, or written as null.
func (p Position) IsNull() bool { return p.node.Tag == "!!null" }

// child returns the position of a node below p, which messages place on line.
func (p Position) child(n *yaml.Node, line int) Position {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return Position{File: p.File, Line: line, node: n}
}

// elements returns the values of a list, or p itself if it is no list.
func (p Position) elements() []Position {
	if p.node.Kind != yaml.SequenceNode {
		return []Position{p}
	}
	list := make([]Position, len(p.node.Content))
	for i, n := range p.node.Content {
		list[i] = p.child(n, n.Line)
	}
	return list
}

// An Entry is a key of a mapping. Its value has the line of the key.
type Entry struct {
	Key   string
	Value Position
}

// Entries returns the keys of the mapping at p, followed by those that it merges with <<.
func (p Position) Entries() ([]Entry, error) {
	return p.appendEntries(nil, make(map[string]bool))
}

func (p Position) appendEntries(entries []Entry, taken map[string]bool) (_ []Entry, err error) {
	if p.node == nil || p.node.Kind != yaml.MappingNode {
		return nil, p.Errorf("expected fields in the form NAME: VALUE, with a space after the colon")
	}
	lines := make(map[string]int)
	var merged []Position
	for i := 0; i < len(p.node.Content); i += 2 {
		line := p.node.Content[i].Line
		key := p.child(p.node.Content[i], line).node
		value := p.child(p.node.Content[i+1], line)
		switch {
		case key.Kind != yaml.ScalarNode:
			return nil, value.Errorf("expected a name before the colon; if this is a template, render it first")
		case lines[key.Value] > 0:
			return nil, value.Errorf("%q is already set on line %d; delete one of the two", key.Value, lines[key.Value])
		case key.Tag == "!!merge":
			merged = value.elements()
		case !taken[key.Value]:
			taken[key.Value] = true
			entries = append(entries, Entry{Key: key.Value, Value: value})
		}
		lines[key.Value] = line
	}
	for _, from := range merged {
		if entries, err = from.appendEntries(entries, taken); err != nil {
			return nil, err
		}
	}
	return entries, nil
}
