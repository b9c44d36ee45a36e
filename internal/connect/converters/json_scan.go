package converters

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/moldau/moldau/internal/connect/values"
)

// maxDepth is how deeply arrays and objects may nest. Kafka's converter has the same limit.
const maxDepth = 1000

const wholeEscape = "the escape sequence of a whole character"

const byteOrderMark = "\xef\xbb\xbf"

var errTooDeep = fmt.Errorf("the value is nested more than %d levels deep", maxDepth)

// A scanner reads the tokens of JSON. Like Kafka's converter, it accepts numbers with leading zeros.
// The strings that it returns are slices of text unless they have escapes, so that a record's
// strings cost one allocation together.
type scanner struct {
	text  string
	pos   int
	depth int
}

func (s *scanner) expected(what string) error {
	if s.pos >= len(s.text) {
		return fmt.Errorf("invalid JSON: it ends where %s is expected", what)
	}
	return fmt.Errorf("invalid JSON: expected %s at byte %d", what, s.pos)
}

// peek skips white space and returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	for ; s.pos < len(s.text); s.pos++ {
		if c := s.text[s.pos]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

func (s *scanner) consume(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.pos++
	return true
}

func (s *scanner) atEnd() bool {
	s.peek()
	return s.pos == len(s.text)
}

func (s *scanner) end() error {
	if !s.atEnd() {
		return s.expected("the end")
	}
	return nil
}

func (s *scanner) literal(word string) error {
	if !strings.HasPrefix(s.text[s.pos:], word) {
		return s.expected("a value")
	}
	s.pos += len(word)
	return nil
}

// object reads the object at pos, calling member to read each value.
func (s *scanner) object(member func(name string) error) error {
	return s.sequence('}', func() error {
		if s.peek() != '"' {
			return s.expected("a field name")
		}
		name, err := s.string()
		if err != nil {
			return err
		}
		if !s.consume(':') {
			return s.expected("a colon")
		}
		return member(name)
	})
}

// sequence reads the array or object at pos, calling element to read each element.
func (s *scanner) sequence(closer byte, element func() error) error {
	if s.depth++; s.depth > maxDepth {
		return errTooDeep
	}
	s.pos++
	for first := true; !s.consume(closer); first = false {
		if !first && !s.consume(',') {
			return s.expected("a comma or " + string(closer))
		}
		if err := element(); err != nil {
			return err
		}
	}
	s.depth--
	return nil
}

// skip checks a value without building it.
func (s *scanner) skip() (err error) {
	switch s.peek() {
	case '{':
		return s.object(func(string) error { return s.skip() })
	case '[':
		return s.sequence(']', s.skip)
	case '"':
		_, err = s.string()
		return err
	case 't':
		return s.literal("true")
	case 'f':
		return s.literal("false")
	case 'n':
		return s.literal("null")
	}
	_, _, err = s.number()
	return err
}

// number returns the text of the number at pos, and whether it has neither fraction nor exponent.
func (s *scanner) number() (text string, whole bool, err error) {
	start := s.pos
	s.accept('-', '-')
	if !s.digits() {
		return "", false, s.expected("a value")
	}
	end := s.pos
	if s.accept('.', '.') && !s.digits() {
		return "", false, s.expected("a digit")
	}
	if s.accept('e', 'E') {
		if s.accept('+', '-'); !s.digits() {
			return "", false, s.expected("a digit")
		}
	}
	if s.pos-start > values.MaxDigits {
		return "", false, fmt.Errorf("the number at byte %d is longer than %d characters", start, values.MaxDigits)
	}
	return s.text[start:s.pos], s.pos == end, nil
}

func (s *scanner) accept(a, b byte) bool {
	if s.pos < len(s.text) && (s.text[s.pos] == a || s.text[s.pos] == b) {
		s.pos++
		return true
	}
	return false
}

func (s *scanner) digits() bool {
	start, i := s.pos, s.pos
	for i < len(s.text) && s.text[i]-'0' <= 9 {
		i++
	}
	s.pos = i
	return i > start
}

// plainPrefix returns the number of leading bytes that are ASCII and need no escape in a string.
func plainPrefix(text string) int {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	i := 0
	for ; i+8 <= len(text); i += 8 {
		t := text[i : i+8]
		w := uint64(t[0]) | uint64(t[1])<<8 | uint64(t[2])<<16 | uint64(t[3])<<24 |
			uint64(t[4])<<32 | uint64(t[5])<<40 | uint64(t[6])<<48 | uint64(t[7])<<56
		// A subtraction sets a byte's high bit if the byte is below the subtrahend. A borrow can only
		// flag bytes after one that is rightly flagged.
		if special := (w | (w - ' '*ones) | ((w ^ '"'*ones) - ones) | ((w ^ '\\'*ones) - ones)) & highs; special != 0 {
			return i + bits.TrailingZeros64(special)/8
		}
	}
	for i < len(text) && text[i] >= ' ' && text[i] < utf8.RuneSelf && text[i] != '"' && text[i] != '\\' {
		i++
	}
	return i
}

// string reads the string whose opening quote is at pos.
func (s *scanner) string() (string, error) {
	s.pos++
	start := s.pos // of what has not been copied to unescaped
	var unescaped strings.Builder
	for {
		s.pos += plainPrefix(s.text[s.pos:])
		switch {
		case s.pos == len(s.text) || s.text[s.pos] < ' ':
			return "", s.expected("a closing quote")
		case s.text[s.pos] == '"':
			rest := s.text[start:s.pos]
			s.pos++
			if unescaped.Len() == 0 {
				return rest, nil
			}
			unescaped.WriteString(rest)
			return unescaped.String(), nil
		case s.text[s.pos] == '\\':
			unescaped.WriteString(s.text[start:s.pos])
			r, ok := s.escape()
			if !ok {
				return "", s.expected(wholeEscape)
			}
			unescaped.WriteRune(r)
			start = s.pos
		default:
			_, size := utf8.DecodeRuneInString(s.text[s.pos:])
			if size == 1 {
				return "", s.expected("UTF-8")
			}
			s.pos += size
		}
	}
}

// escape reads the escape sequence at pos. Half a surrogate pair is invalid, since UTF-8 cannot hold it.
func (s *scanner) escape() (rune, bool) {
	rest := s.text[s.pos:]
	if r, ok := unicodeEscape(rest); ok {
		s.pos += 6
		low, _ := unicodeEscape(rest[6:])
		if pair := utf16.DecodeRune(r, low); pair != utf8.RuneError {
			s.pos += 6
			return pair, true
		}
		return r, !utf16.IsSurrogate(r)
	}
	if len(rest) >= 2 {
		if i := strings.IndexByte(escapeLetters, rest[1]); i >= 0 {
			s.pos += 2
			return rune(escapedBytes[i]), true
		}
	}
	return 0, false
}

// The short escape sequences, and what they stand for.
const (
	escapeLetters = `"\bfnrt/`
	escapedBytes  = "\"\\\b\f\n\r\t/"
)

func unicodeEscape(text string) (rune, bool) {
	if len(text) < 6 || text[:2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(text[2:6], 16, 16)
	return rune(n), err == nil
}
