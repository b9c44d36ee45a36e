package jsontree

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Kind is the type of a JSON value.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Bool
	Number
	String
	Array
	Object
)

// String returns the kind as it reads in a sentence, such as "an array".
func (k Kind) String() string {
	return [...]string{"null", "a boolean", "a number", "a string", "an array", "an object"}[k]
}

// A Value is a JSON value.
type Value struct {
	Kind Kind
	// Offset is the index of the value's first byte in the text.
	Offset int
	// Key is the value's name if it is a member of an object.
	Key string
	// Text is the content of a string, or the spelling of a number, a boolean or null.
	Text string
	// Items are the elements of an array or the members of an object, whose keys are unique.
	Items []Value
}

// Get returns the member of an object with this key, or nil. It takes linear time.
func (v *Value) Get(key string) *Value {
	if v.Kind == Object {
		for i := range v.Items {
			if v.Items[i].Key == key {
				return &v.Items[i]
			}
		}
	}
	return nil
}

// GetString returns the member of an object with this key if it is a string.
func (v *Value) GetString(key string) (string, bool) {
	if m := v.Get(key); m != nil && m.Kind == String {
		return m.Text, true
	}
	return "", false
}

// Sorted returns a copy of v in which the members of every object are in the order of their keys.
func (v Value) Sorted() Value {
	v.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		v.Items[i] = item.Sorted()
	}
	if v.Kind == Object {
		slices.SortFunc(v.Items, func(a, b Value) int { return strings.Compare(a.Key, b.Key) })
	}
	return v
}

// Append appends v as compact JSON.
func (v *Value) Append(dst []byte) []byte {
	if v.Kind == String {
		return AppendString(dst, v.Text)
	}
	if v.Kind != Array && v.Kind != Object {
		return append(dst, v.Text...)
	}
	brackets := "[]"
	if v.Kind == Object {
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	for i := range v.Items {
		if i > 0 {
			dst = append(dst, ',')
		}
		if v.Kind == Object {
			dst = append(AppendString(dst, v.Items[i].Key), ':')
		}
		dst = v.Items[i].Append(dst)
	}
	return append(dst, brackets[1])
}

// AppendString appends s, which is valid UTF-8, as a JSON string. It escapes only what JSON requires,
// and spells the escapes as Jackson does, which writes the schemas of Confluent's registry.
func AppendString[S string | []byte](dst []byte, s S) []byte {
	dst = append(dst, '"')
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if e := strings.IndexByte(unescaped, c); e >= 0 {
			dst = append(dst, '\\', escaped[e])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', '0'+c>>4, "0123456789ABCDEF"[c&15])
		}
	}
	return append(dst, '"')
}

// AppendFloat appends a float of 32 or 64 bits as a number or, if it is not finite, as a string.
func AppendFloat(dst []byte, f float64, bits int) []byte {
	if name := NonFiniteName(f); name != "" {
		return AppendString(dst, name)
	}
	if abs := math.Abs(f); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

// NonFiniteName returns the string that stands for a number which JSON lacks, or "".
func NonFiniteName(f float64) string {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	return ""
}

// The letters that can follow a backslash, and what they stand for.
const (
	escaped   = `"\/bfnrt`
	unescaped = "\"\\/\b\f\n\r\t"
)

// Position returns the line and the column of an offset in text, as in "line 2, column 7".
func Position(text string, offset int) string {
	before := strings.TrimPrefix(text[:offset], byteOrderMark)
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return fmt.Sprintf("line %d, column %d", 1+strings.Count(before, "\n"), 1+utf8.RuneCountInString(line))
}
