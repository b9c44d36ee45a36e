package jsontree

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// valuesMax bounds the values of a text. The tree takes some 100 bytes for each, however short it is.
const valuesMax = 1 << 20

// Options say what Parse accepts.
type Options struct {
	// NestingMax bounds how deep brackets nest.
	NestingMax int
	// Comments allows // and /* */ wherever whitespace is allowed.
	Comments bool
	// UniqueKeys rejects an object that repeats a key. Otherwise the last value takes the place of
	// the first.
	UniqueKeys bool
}

// Parse parses one JSON value, which may follow a byte order mark. An error names the line and the
// column. Strings in the result share memory with text.
func Parse(text string, opts Options) (*Value, error) {
	p := parser{Options: opts, text: text}
	p.skip(byteOrderMark)
	v, err := p.value(0)
	if err != nil {
		return nil, err
	}
	if p.space(); p.at < len(text) {
		return nil, p.expected("the end of the text")
	}
	return &v, nil
}

type parser struct {
	Options
	text   string
	at     int
	values int // that have been read
}

func (p *parser) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %s", Position(p.text, p.at), fmt.Sprintf(format, args...))
}

func (p *parser) expected(what string) error {
	if p.at == len(p.text) {
		return p.errorf("invalid JSON: expected %s, found the end of the text", what)
	}
	r, _ := utf8.DecodeRuneInString(p.text[p.at:])
	return p.errorf("invalid JSON: expected %s, found %q", what, r)
}

// skip consumes s if it comes next.
func (p *parser) skip(s string) bool {
	ok := strings.HasPrefix(p.text[p.at:], s)
	if ok {
		p.at += len(s)
	}
	return ok
}

// space consumes whitespace and comments. It stops at a comment that is never closed.
func (p *parser) space() {
	for p.at < len(p.text) {
		switch rest := p.text[p.at:]; {
		case rest[0] == ' ' || rest[0] == '\n' || rest[0] == '\r' || rest[0] == '\t':
			p.at++
		case p.Comments && strings.HasPrefix(rest, "//"):
			line, _, _ := strings.Cut(rest, "\n")
			p.at += len(line)
		case p.Comments && strings.HasPrefix(rest, "/*") && strings.Contains(rest[2:], "*/"):
			p.at += strings.Index(rest[2:], "*/") + len("/**/")
		default:
			return
		}
	}
}

func (p *parser) value(depth int) (v Value, err error) {
	p.space()
	v.Offset = p.at
	if p.values++; p.values > valuesMax {
		return v, p.errorf("the JSON has more than %d values", valuesMax)
	}
	switch {
	case p.skip(`"`):
		v.Kind = String
		v.Text, err = p.string()
		return v, err
	case p.skip("{"):
		v.Kind = Object
		return v, p.items(&v, "}", depth+1)
	case p.skip("["):
		v.Kind = Array
		return v, p.items(&v, "]", depth+1)
	case p.skip("null"):
	case p.skip("true") || p.skip("false"):
		v.Kind = Bool
	default:
		v.Kind, err = Number, p.number()
	}
	v.Text = p.text[v.Offset:p.at]
	return v, err
}

// items parses the rest of an array or an object.
func (p *parser) items(v *Value, closer string, depth int) error {
	if depth > p.NestingMax {
		p.at--
		return p.errorf("brackets nest more than %d deep", p.NestingMax)
	}
	if p.space(); p.skip(closer) {
		return nil
	}
	for {
		item, err := p.item(v.Kind == Object, depth)
		if err != nil {
			return err
		}
		v.Items = append(v.Items, item)
		if p.space(); p.skip(closer) {
			return p.mergeRepeatedKeys(v)
		}
		if !p.skip(",") {
			return p.expected("',' or '" + closer + "'")
		}
	}
}

func (p *parser) item(keyed bool, depth int) (v Value, err error) {
	var key string
	if keyed {
		if p.space(); !p.skip(`"`) {
			return v, p.expected("a key in double quotes")
		}
		if key, err = p.string(); err != nil {
			return v, err
		}
		if p.space(); !p.skip(":") {
			return v, p.expected("':'")
		}
	}
	v, err = p.value(depth)
	v.Key = key
	return v, err
}

func (p *parser) mergeRepeatedKeys(v *Value) error {
	if v.Kind != Object || len(v.Items) < 2 {
		return nil
	}
	index := make(map[string]int, len(v.Items))
	unique := v.Items[:0]
	for _, m := range v.Items {
		switch i, repeated := index[m.Key]; {
		case !repeated:
			index[m.Key] = len(unique)
			unique = append(unique, m)
		case p.UniqueKeys:
			p.at = m.Offset
			return p.errorf("the key %.100q appears twice", m.Key)
		default:
			unique[i] = m
		}
	}
	v.Items = unique
	return nil
}

func (p *parser) number() error {
	negative := p.skip("-")
	if !p.skip("0") && !p.digits() {
		if negative {
			return p.expected("a digit")
		}
		return p.expected("a value")
	}
	if p.skip(".") && !p.digits() {
		return p.expected("a digit")
	}
	if p.skip("e") || p.skip("E") {
		if !p.skip("+") {
			p.skip("-")
		}
		if !p.digits() {
			return p.expected("a digit")
		}
	}
	return nil
}

func (p *parser) digits() bool {
	start := p.at
	for p.at < len(p.text) && '0' <= p.text[p.at] && p.text[p.at] <= '9' {
		p.at++
	}
	return p.at > start
}

// string parses what follows an opening quote.
func (p *parser) string() (string, error) {
	var decoded []byte // the content before start; nil until the first escape
	for start := p.at; ; {
		r, size := utf8.DecodeRuneInString(p.text[p.at:])
		switch {
		case size == 0 || r < ' ':
			return "", p.expected("a closing quote")
		case r == utf8.RuneError && size == 1:
			return "", p.errorf("invalid JSON: the text is not UTF-8")
		case r == '"':
			s := p.text[start:p.at]
			if p.at++; decoded != nil {
				s = string(append(decoded, s...))
			}
			return s, nil
		case r == '\\':
			decoded = append(decoded, p.text[start:p.at]...)
			r, ok := p.escape()
			if !ok {
				return "", p.errorf(`invalid JSON: unknown escape; write a backslash as \\`)
			}
			decoded, start = utf8.AppendRune(decoded, r), p.at
		default:
			p.at += size
		}
	}
}

// escape consumes an escape, or the two of a surrogate pair.
func (p *parser) escape() (rune, bool) {
	rest := p.text[p.at:]
	if len(rest) >= 2 {
		if i := strings.IndexByte(escaped, rest[1]); i >= 0 {
			p.at += 2
			return rune(unescaped[i]), true
		}
	}
	r, ok := codeUnit(rest)
	if !ok {
		return 0, false
	}
	p.at += codeUnitLen
	low, _ := codeUnit(rest[codeUnitLen:])
	if pair := utf16.DecodeRune(r, low); pair != utf8.RuneError {
		p.at += codeUnitLen
		return pair, true
	}
	return r, true
}

const codeUnitLen = len(`\u0000`)

func codeUnit(s string) (rune, bool) {
	if len(s) < codeUnitLen || s[:2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(s[2:codeUnitLen], 16, 16)
	return rune(n), err == nil
}
