package statement

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/moldau/moldau/connect/internal/cdc"
)

type class uint8

const (
	word class = iota + 1 // a keyword, a number or a name without quotes
	quotedName
	literal
	symbol
)

// A token's text has no quotes. The zero value stands for the end.
type token struct {
	class class
	text  string
}

// is reports whether t is a keyword or a symbol.
func (t token) is(text string) bool {
	return (t.class == word || t.class == symbol) && len(t.text) == len(text) && strings.EqualFold(t.text, text)
}

func (t token) isName() bool { return t.class == word || t.class == quotedName }

// tokenize takes what is in /*! and /*M! for code. The server logs such a comment without the mark if it has skipped it.
func (c Context) tokenize(sql string) (tokens []token) {
	for executable := false; sql != ""; {
		switch b := sql[0]; {
		case b <= ' ' || b == ';':
			sql = sql[1:]
		case b == '#', strings.HasPrefix(sql, "--") && (len(sql) == 2 || sql[2] <= ' '):
			_, sql, _ = strings.Cut(sql, "\n")
		case strings.HasPrefix(sql, "/*!"), strings.HasPrefix(sql, "/*M!"):
			_, sql, _ = strings.Cut(sql, "!")
			sql, executable = strings.TrimLeft(sql, "0123456789"), true
		case strings.HasPrefix(sql, "/*"):
			_, sql, _ = strings.Cut(sql[2:], "*/")
		case executable && strings.HasPrefix(sql, "*/"):
			sql, executable = sql[2:], false
		default:
			var t token
			t, sql = c.token(sql)
			tokens = append(tokens, t)
		}
	}
	return tokens
}

func (c Context) token(sql string) (_ token, rest string) {
	switch b := sql[0]; {
	case b == '`', b == '"' && c.ANSIQuotes:
		return unquote(sql, quotedName, false)
	case b == '\'', b == '"':
		return unquote(sql, literal, !c.NoBackslashEscapes)
	case !inWord(b):
		return token{class: symbol, text: sql[:1]}, sql[1:]
	}
	end := 1
	for end < len(sql) && inWord(sql[end]) {
		end++
	}
	return token{class: word, text: sql[:end]}, sql[end:]
}

func inWord(b byte) bool {
	return b >= utf8.RuneSelf || b == '_' || b == '$' || '0' <= b && b <= '9' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
}

var escapes = map[byte]string{'0': "\x00", 'b': "\b", 'n': "\n", 'r': "\r", 't': "\t", 'Z': "\x1a", '%': `\%`, '_': `\_`}

func unquote(sql string, of class, backslashes bool) (_ token, rest string) {
	var text []byte
	for i := 1; i < len(sql); i++ {
		switch more := i+1 < len(sql); {
		case sql[i] == '\\' && backslashes && more:
			i++
			text = append(text, cmp.Or(escapes[sql[i]], sql[i:i+1])...)
		case sql[i] != sql[0]:
			text = append(text, sql[i])
		case more && sql[i+1] == sql[0]:
			i++
			text = append(text, sql[i])
		default:
			return token{class: of, text: string(text)}, sql[i+1:]
		}
	}
	return token{class: of, text: string(text)}, ""
}

// A parser is the tokens that are left. A copy looks ahead.
type parser struct {
	Context
	tokens []token
}

func (p parser) done() bool { return len(p.tokens) == 0 }

func (p *parser) next() (t token) {
	if !p.done() {
		t, p.tokens = p.tokens[0], p.tokens[1:]
	}
	return t
}

// accept passes the first of some phrases that is next. A phrase is keywords and symbols between spaces.
func (p *parser) accept(phrases ...string) bool {
	return slices.ContainsFunc(phrases, func(phrase string) bool {
		ahead := *p
		for text := range strings.SplitSeq(phrase, " ") {
			if !ahead.next().is(text) {
				return false
			}
		}
		*p = ahead
		return true
	})
}

func (p parser) at(phrases ...string) bool { return p.accept(phrases...) }

// group passes a token, or parentheses, whose content it returns.
func (p *parser) group() parser {
	inside := parser{Context: p.Context}
	if !p.next().is("(") {
		return inside
	}
	all := p.tokens
	for depth := 1; depth > 0 && !p.done(); {
		inside.tokens = all[:len(all)-len(p.tokens)]
		switch t := p.next(); {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		}
	}
	return inside
}

// seek passes all up to and including the first of some phrases that is outside parentheses.
func (p *parser) seek(phrases ...string) bool {
	for ; !p.done(); p.group() {
		if p.accept(phrases...) {
			return true
		}
	}
	return false
}

func (p parser) has(phrases ...string) bool { return p.seek(phrases...) }

// list splits what is left at the commas outside parentheses.
func (p parser) list() (elements []parser) {
	for !p.done() {
		element := p
		if p.seek(",") {
			element.tokens = element.tokens[:len(element.tokens)-len(p.tokens)-1]
		}
		elements = append(elements, element)
	}
	return elements
}

// texts returns the first token of each element of a list.
func (p parser) texts() (all []string) {
	for _, element := range p.list() {
		all = append(all, element.next().text)
	}
	return all
}

func (p parser) fold(name string) string {
	if p.LowerCase {
		return strings.ToLower(name)
	}
	return name
}

func (p *parser) table() cdc.Name {
	p.accept(".")
	database, table := p.Database, p.next().text
	if p.accept(".") {
		database, table = table, p.next().text
	}
	return cdc.Name{Schema: p.fold(database), Table: p.fold(table)}
}

// column passes the name of a column, which MariaDB allows to be qualified.
func (p *parser) column() string {
	name := p.next().text
	for p.accept(".") {
		name = p.next().text
	}
	return name
}

// skipWait passes MariaDB's limit on the wait for a lock.
func (p *parser) skipWait() {
	if p.accept("WAIT") {
		p.next()
	}
	p.accept("NOWAIT")
}
