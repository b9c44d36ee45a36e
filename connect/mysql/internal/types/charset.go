package types

import (
	"context"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/moldau/moldau/connect/internal/cdc"
)

var (
	lossOfCharacter = &cdc.Loss{Reason: "the text has bytes that stand for no Unicode character in the column's character set; " +
		"correct the row or exclude the column"}
	lossOfCode = &cdc.Loss{Reason: "the column's character set has two codes for one of its characters", Chosen: true}
)

// A charset converts text to UTF-8. nil stands for UTF-8 itself.
//
// Sets other than Unicode's are read from the server, whose tables differ from the standards of the
// same names: its latin1 has five characters more than Windows-1252, for one.
type charset struct {
	// unit is the size of a code unit of UTF-16 or UTF-32, or 0 for a set with codes.
	unit         int
	littleEndian bool

	codes   map[string]character
	longest int // of the codes, in bytes
	// ascii says that the first 128 codes are those of ASCII.
	ascii bool
	// astral says that the planes above the first are encoded as in GB 18030.
	astral bool
}

type character struct {
	value rune
	loss  *cdc.Loss
}

var (
	noCharacter = character{value: '?', loss: lossOfCharacter}

	unicodeSets = map[string]*charset{
		"utf8": nil, "utf8mb3": nil, "utf8mb4": nil, "binary": nil,
		"ucs2":    {unit: 2},
		"utf16":   {unit: 2},
		"utf16le": {unit: 2, littleEndian: true},
		"utf32":   {unit: 4},
	}
)

// A codeRange has the lowest and the highest value of each byte of a code.
type codeRange [][2]int

var (
	oneByte    = codeRange{{0, 0xff}}
	twoBytes   = codeRange{{0x81, 0xfe}, {0x40, 0xfe}}
	threeBytes = codeRange{{0x8f, 0x8f}, {0xa1, 0xfe}, {0xa1, 0xfe}}
	fourBytes  = codeRange{{0x81, 0x84}, {0x30, 0x39}, {0x81, 0xfe}, {0x30, 0x39}}

	longCodes = map[string][]codeRange{
		"big5": {twoBytes}, "cp932": {twoBytes}, "euckr": {twoBytes}, "gb2312": {twoBytes}, "gbk": {twoBytes}, "sjis": {twoBytes},
		"ujis": {twoBytes, threeBytes}, "eucjpms": {twoBytes, threeBytes}, "gb18030": {twoBytes, fourBytes},
	}
)

// query selects each well-formed code of the range, its character, and the code that this converts back to.
func (r codeRange) query(charset string) string {
	var bytes, tables []string
	for i, bounds := range r {
		bytes = append(bytes, fmt.Sprintf("b%d.n", i))
		tables = append(tables, fmt.Sprintf("(SELECT DISTINCT n FROM bytes WHERE n BETWEEN %d AND %d) b%d", bounds[0], bounds[1], i))
	}
	return fmt.Sprintf(`WITH digits(n) AS (SELECT 0 UNION SELECT 1 UNION SELECT 2 UNION SELECT 3),
		bytes(n) AS (SELECT a.n * 64 + b.n * 16 + c.n * 4 + d.n FROM digits a, digits b, digits c, digits d)
		SELECT %[1]s, CONVERT(CONVERT(%[1]s USING %[2]s) USING utf8mb4), CONVERT(CONVERT(CONVERT(%[1]s USING %[2]s) USING utf8mb4) USING %[2]s)
		FROM %[3]s WHERE CHAR_LENGTH(CONVERT(%[1]s USING %[2]s)) = 1 AND HEX(CONVERT(%[1]s USING %[2]s)) = HEX(%[1]s)`,
		"CHAR("+strings.Join(bytes, ", ")+")", charset, strings.Join(tables, ", "))
}

func (s *Server) charset(ctx context.Context, q Querier, name string) (*charset, error) {
	if set, ok := unicodeSets[name]; ok {
		return set, nil
	}
	if set, ok := s.charsets[name]; ok {
		return set, nil
	}
	set := &charset{codes: map[string]character{}, ascii: true, astral: name == "gb18030"}
	for _, codes := range append([]codeRange{oneByte}, longCodes[name]...) {
		rows, err := q.Strings(ctx, codes.query(name))
		if err != nil {
			return nil, fmt.Errorf("reading the character set %s: %w", name, err)
		}
		set.longest = len(codes)
		for _, row := range rows {
			set.add(row[0], row[1], row[2])
		}
	}
	for r := range rune(utf8.RuneSelf) {
		set.ascii = set.ascii && set.codes[string(r)] == character{value: r}
	}
	s.charsets[name] = set
	return set, nil
}

func (c *charset) add(code, text, usual string) {
	value, size := utf8.DecodeRuneInString(text)
	switch {
	case code == text:
		c.codes[code] = character{value: value}
	case value == '?' || value == utf8.RuneError && (size <= 1 || !c.astral):
		c.codes[code] = noCharacter
	case code != usual:
		c.codes[code] = character{value: value, loss: lossOfCode}
	default:
		c.codes[code] = character{value: value}
	}
}

// decode returns valid UTF-8, with "?" for each code that is no character.
func (c *charset) decode(raw string) (_ string, loss *cdc.Loss) {
	switch {
	case c == nil && !utf8.ValidString(raw): // the servers store surrogates
		return strings.ToValidUTF8(raw, "?"), lossOfCharacter
	case c == nil || c.ascii && isASCII(raw):
		return raw, nil
	}
	var text strings.Builder
	text.Grow(len(raw))
	for raw != "" {
		next, size := c.first(raw)
		if next.loss != nil && loss != lossOfCharacter {
			loss = next.loss
		}
		text.WriteRune(next.value)
		raw = raw[size:]
	}
	return text.String(), loss
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// first returns the first character of a text, and the size of its code.
func (c *charset) first(raw string) (character, int) {
	if c.unit > 0 {
		return c.firstOfUnits(raw)
	}
	if c.ascii && raw[0] < utf8.RuneSelf {
		return character{value: rune(raw[0])}, 1
	}
	for size := min(len(raw), c.longest); size > 0; size-- { // MySQL takes a lone first byte of eucjpms for a code
		if found, ok := c.codes[raw[:size]]; ok {
			return found, size
		}
	}
	if !c.astral || len(raw) < 4 || raw[1] < '0' || raw[1] > '9' {
		return noCharacter, 1
	}
	if raw[0] < 0x90 {
		return noCharacter, 4
	}
	return characterOf(0x10000 + ((rune(raw[0]-0x90)*10+rune(raw[1]-'0'))*126+rune(raw[2]-0x81))*10 + rune(raw[3]-'0')), 4
}

func (c *charset) firstOfUnits(raw string) (character, int) {
	if len(raw) < c.unit {
		return noCharacter, len(raw)
	}
	value := c.firstUnit(raw)
	if c.unit == 2 && len(raw) >= 4 {
		if pair := utf16.DecodeRune(value, c.firstUnit(raw[2:])); pair != utf8.RuneError {
			return character{value: pair}, 4
		}
	}
	return characterOf(value), c.unit
}

func (c *charset) firstUnit(raw string) rune {
	if c.littleEndian {
		return rune(littleEndian(raw[:c.unit]))
	}
	return rune(bigEndian(raw[:c.unit]))
}

func characterOf(value rune) character {
	if !utf8.ValidRune(value) {
		return noCharacter
	}
	return character{value: value}
}

// comma returns what separates the members of a SET.
func (c *charset) comma() string {
	switch {
	case c == nil || c.unit == 0:
		return ","
	case c.littleEndian:
		return ",\x00"
	}
	return strings.Repeat("\x00", c.unit-1) + ","
}
