package filter

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	maxSearchBytes = 1 << 10
	// searchChunkBytes is how much of a value is held in lower case at once.
	searchChunkBytes = 64 << 10
)

var (
	// word matches a name alone. As an expression it would be no condition, unless it is true or false.
	word = regexp.MustCompile(`^\w+$`)
	// expressionLike matches text with an operator, or that begins with a parenthesis or a field of a record.
	expressionLike = regexp.MustCompile(`^[(!]|[=<>]|&&|\|\||\s(contains|startsWith|endsWith|matches)(\s|$)|^\W*(\w+\()?(key|value|headers)(\.|\[|\?\.|\s+(not\s+)?in\b)`)
)

// CompileSearch is compile, such as [Compile], for what a person has typed. Text in quotes, and text
// that does not look like an expression, selects the records whose key, value or headers contain it, in
// any letter case. A faulty expression stays an error, so that it does not pass for a search without
// results.
func CompileSearch(source string, compile func(string) (*Filter, error)) (*Filter, error) {
	typed := strings.TrimSpace(source)
	if text, quoted := unquote(typed); quoted {
		return newSearch(text)
	}
	if word.MatchString(typed) && typed != "true" && typed != "false" {
		return newSearch(typed)
	}
	f, err := compile(source)
	if err == nil || typed == "" || expressionLike.MatchString(typed) {
		return f, err
	}
	return newSearch(typed)
}

// unquote returns the content of one string in double or single quotes.
func unquote(typed string) (text string, ok bool) {
	if len(typed) < len(`"x"`) || typed[0] != typed[len(typed)-1] || typed[0] != '"' && typed[0] != '\'' {
		return "", false
	}
	if text, err := strconv.Unquote(typed); err == nil {
		return text, true
	}
	text = typed[1 : len(typed)-1]
	return text, !strings.Contains(text, typed[:1])
}

// A search looks for text in any letter case.
type search struct {
	text  string
	lower []byte
}

func newSearch(text string) (*Filter, error) {
	if len(text) > maxSearchBytes {
		return nil, fmt.Errorf("the text to search for is longer than %d bytes", maxSearchBytes)
	}
	s := &search{text: text, lower: bytes.ToLower([]byte(text))}
	return &Filter{search: s, usesKey: true, usesValue: true, usesHeaders: true}, nil
}

// SearchText returns the text that f looks for, or "" if f is an expression.
func (f *Filter) SearchText() string {
	if f.search == nil {
		return ""
	}
	return f.search.text
}

func (s *search) matches(r *kgo.Record) bool {
	return s.isIn(r.Key) || s.isIn(r.Value) || slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
		return s.isIn([]byte(h.Key)) || s.isIn(h.Value)
	})
}

// isIn looks at data as it is, and with the escapes of JSON decoded.
func (s *search) isIn(data []byte) bool {
	for start := 0; start < len(data); start += searchChunkBytes {
		if s.isInChunk(data[start:min(len(data), start+searchChunkBytes+s.overlap())]) {
			return true
		}
	}
	return bytes.IndexByte(data, '\\') >= 0 && s.isInUnescaped(data)
}

// overlap is the longest spelling of the text, which chunks have in common.
func (s *search) overlap() int { return len(s.text) * utf8.UTFMax }

func (s *search) isInChunk(chunk []byte) bool { return bytes.Contains(bytes.ToLower(chunk), s.lower) }

func (s *search) isInUnescaped(data []byte) bool {
	chunk := make([]byte, 0, min(len(data), searchChunkBytes+utf8.UTFMax))
	for len(data) > 0 {
		if len(chunk) >= searchChunkBytes {
			if s.isInChunk(chunk) {
				return true
			}
			chunk = append(chunk[:0], chunk[len(chunk)-s.overlap():]...)
		}
		r, size := unescape(data)
		if size == 0 {
			chunk, size = append(chunk, data[0]), 1
		} else {
			chunk = utf8.AppendRune(chunk, r)
		}
		data = data[size:]
	}
	return s.isInChunk(chunk)
}

// unescape decodes the JSON escape that data begins with. The size is 0 if there is none.
func unescape(data []byte) (r rune, size int) {
	if len(data) < 2 || data[0] != '\\' {
		return 0, 0
	}
	if i := strings.IndexByte(`"\/bfnrt`, data[1]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), 2
	}
	r, size = codeUnit(data)
	low, lowSize := codeUnit(data[size:])
	if pair := utf16.DecodeRune(r, low); pair != utf8.RuneError {
		return pair, size + lowSize
	}
	return r, size
}

// codeUnit is unescape for one \uXXXX.
func codeUnit(data []byte) (r rune, size int) {
	const escapeBytes = len(`\u0000`)
	if len(data) < escapeBytes || data[0] != '\\' || data[1] != 'u' {
		return 0, 0
	}
	var unit [2]byte
	if _, err := hex.Decode(unit[:], data[2:escapeBytes]); err != nil {
		return 0, 0
	}
	return rune(unit[0])<<8 | rune(unit[1]), escapeBytes
}
