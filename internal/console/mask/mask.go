package mask

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/moldau/moldau/internal/schema/jsontree"
)

// Text stands for whatever is masked, regardless of its type and length.
const Text = "***MASKED***"

// An Outcome says what a Mask has done to a key, a value or a header.
type Outcome int

// The outcomes. With Hidden and Unreadable, the data is Text.
const (
	Unchanged  Outcome = iota
	Fields             // it is JSON in which some values are Text
	Hidden             // a rule selects all of it
	Unreadable         // a rule selects fields, which cannot be told apart in it
)

// A Mask is all that some rules select in a record. The zero value selects nothing.
type Mask struct {
	paths              []path
	headers            []glob // of folded names
	hideKey, hideValue bool
}

func (m *Mask) add(other Mask) {
	m.paths = append(m.paths, other.paths...)
	m.headers = append(m.headers, other.headers...)
	m.hideKey = m.hideKey || other.hideKey
	m.hideValue = m.hideValue || other.hideValue
}

// IsZero reports whether m selects nothing.
func (m Mask) IsZero() bool { return len(m.paths)+len(m.headers) == 0 && !m.hideKey && !m.hideValue }

// A Part masks the key or the value of a record.
type Part struct {
	root place
	hide bool
	// plain says that text and numbers are usual here, and are not taken for documents of an unknown format.
	plain bool
}

// Key returns the mask of the key.
func (m Mask) Key() Part { return Part{root: rootOf(m.paths), hide: m.hideKey, plain: true} }

// Value returns the mask of the value.
func (m Mask) Value() Part { return Part{root: rootOf(m.paths), hide: m.hideValue} }

// Header returns the mask of the value of a header.
func (m Mask) Header(name string) Part {
	if m.IsZero() {
		return Part{}
	}
	folded, root := fold(name), rootOf(m.paths).below(name)
	named := slices.ContainsFunc(m.headers, func(g glob) bool { return g.matches(folded) })
	return Part{root: root, hide: named || quotesRecord(folded) || root.selected, plain: true}
}

// quotesRecord reports whether a header has the error that Connect, Streams or Spring adds to a dead letter.
func quotesRecord(folded string) bool {
	return strings.HasSuffix(folded, "stacktrace") || strings.HasSuffix(folded, "exceptionmessage") || folded == "streamserrorsmessage"
}

// Reads reports whether Apply looks into the data, which must then be decoded with its schema first.
func (p Part) Reads() bool { return len(p.root.paths) > 0 && !p.hide }

// Apply returns what may be shown of data, which it does not change. Null stays null.
func (p Part) Apply(data []byte) ([]byte, Outcome) {
	switch {
	case data != nil && p.hide:
		return []byte(Text), Hidden
	case len(data) == 0 || !p.Reads():
		return data, Unchanged
	}
	text := string(data)
	if v, ok := parseJSON(text); ok && (p.plain || v.Kind == jsontree.Object || v.Kind == jsontree.Array) {
		if maskTree(v, p.root, 0) {
			return v.Append(nil), Fields
		}
		return data, Unchanged
	}
	if p.plain && (isText(data) || isNumber(data)) {
		if _, changed := maskText(text, p.root, 0); !changed {
			return data, Unchanged
		}
	}
	return []byte(Text), Unreadable
}

// isText rejects the tab and the line feed too, with which a Protobuf message starts.
func isText(data []byte) bool {
	return utf8.Valid(data) && !bytes.ContainsFunc(data, func(r rune) bool { return r < ' ' })
}

// isNumber reports whether data has the size of a number that Java's serializers write.
func isNumber(data []byte) bool { return len(data) == 2 || len(data) == 4 || len(data) == 8 }
