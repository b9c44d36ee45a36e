package types

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/big"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/internal/connect/verify"
)

// The text of a value here is the one of package verify, in which users also name the keys of rows:
// UTF-8, bytes as \x and hexadecimal digits, BIT as binary digits, and a TIMESTAMP in UTC.

// Compared returns the column's type for a comparison with a copy, and the expression for its text.
// The server makes that, so that the comparison does not rely on the conversions of events.
func (c Column) Compared() (t verify.Type, expression string) {
	t = verify.Type{Name: c.Type, Padded: c.Type == "char"}
	name := quote(c.Name)
	switch expression = c.Select(); c.family() {
	case integers, decimals:
		t.Kind = verify.Number
	case floats, dates, times, documents:
		t.Kind = comparedKinds[c.Type]
	case bits:
		t.Kind, expression = verify.Bits, fmt.Sprintf("LPAD(BIN(%s + 0), %d, '0')", name, c.Length)
	case octets, shapes:
		t.Kind, expression = verify.Bytes, `CONCAT('\\x', LOWER(HEX(`+name+`)))`
	case characters, choices, identifiers:
		expression = "CONVERT(" + name + " USING utf8mb4)"
	default:
		t.Kind = verify.Unreadable
	}
	return t, expression
}

var comparedKinds = map[string]verify.Kind{
	"float": verify.Float32, "double": verify.Float64, "json": verify.JSON,
	"date": verify.Date, "time": verify.Time, "datetime": verify.Timestamp, "timestamp": verify.Instant,
}

// Cell returns the cell for a text, which has a [Column.Literal]. The error wraps [verify.ErrKeyType] if there is none.
func (c Column) Cell(ctx context.Context, q Querier, text string) (cdc.Cell, error) {
	encoded, fits := text, utf8.ValidString(text)
	if fits && c.Charset != "" && c.Charset != "utf8mb4" && c.Charset != "binary" {
		rows, err := q.Strings(ctx, fmt.Sprintf("SELECT CAST(v AS BINARY), CONVERT(v USING utf8mb4) FROM (SELECT CONVERT(_utf8mb4 x'%x' USING %s) v) t", text, c.Charset))
		if err != nil {
			return cdc.Cell{}, err
		}
		encoded, fits = rows[0][0], rows[0][1] == text
	}
	value, parsed := c.cellText(text, encoded)
	cell := cdc.Cell{Text: value}
	if _, named := c.Literal(cell); !fits || !parsed || !named {
		return cell, fmt.Errorf("column %s (%s), value %.100q: %w", c.Name, c.Type, text, verify.ErrKeyType)
	}
	return cell, nil
}

// cellText takes a text both in UTF-8 and in the column's character set.
func (c Column) cellText(text, encoded string) (cell string, ok bool) {
	switch c.family() {
	case integers, decimals:
		return rescale(text, c.Scale)
	case floats:
		f, err := strconv.ParseFloat(text, map[string]int{"float": 32, "double": 64}[c.Type])
		return strconv.FormatFloat(f, 'g', -1, 64), err == nil
	case bits:
		n, err := strconv.ParseUint(text, 2, c.Length)
		return strconv.FormatUint(n, 10), err == nil
	case dates, times:
		return c.momentCell(text)
	case choices:
		return fmt.Sprint(c.choiceNumber(text), ":", encoded), true
	case octets:
		digits, marked := strings.CutPrefix(text, `\x`)
		raw, err := hex.DecodeString(digits)
		return string(raw), marked && err == nil
	case identifiers:
		if address, err := netip.ParseAddr(text); err == nil {
			return string(address.AsSlice()), true
		}
		raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
		return string(raw), err == nil
	}
	return encoded, true
}

var plainNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-?\d{1,100}(\.\d{1,100})?$`) })

func rescale(text string, scale int) (cell string, ok bool) {
	if !plainNumber().MatchString(text) {
		return "", false
	}
	n, _ := new(big.Rat).SetString(text)
	digits, _ := n.FloatPrec()
	return n.FloatString(scale), digits <= scale
}

// momentCell accepts a text that differs from the cell only in zeros after the point.
func (c Column) momentCell(text string) (cell string, ok bool) {
	m, err := parseMoment(text)
	switch c.Type {
	case "date":
		cell = string(m.appendDate(nil))
	case "time":
		cell = string(m.appendTime(nil, c.Scale))
	default:
		cell = string(m.appendDatetime(nil, c.Scale))
	}
	whole, fraction, _ := strings.Cut(text, ".")
	cellWhole, _, _ := strings.Cut(cell, ".")
	exists := max(m.minute, m.second) < 60 && (m.hour < 24 || c.Type == "time")
	return cell, err == nil && exists && whole == cellWhole && len(strings.TrimRight(fraction, "0")) <= c.Scale
}

// choiceNumber leaves out what is no member. A copy can have that from before an ALTER TABLE.
func (c Column) choiceNumber(text string) (n uint64) {
	if c.Type == "enum" {
		return uint64(1 + slices.Index(c.Members, asInCatalog(text)))
	}
	for member := range strings.SplitSeq(asInCatalog(text), ",") {
		if i := slices.Index(c.Members, member); i >= 0 {
			n |= 1 << i
		}
	}
	return n
}

// Equals returns the condition that the column has a cell from [Column.Cell]. Its collation can match others too.
func (c Column) Equals(cell cdc.Cell) string {
	literal, _ := c.Literal(cell)
	if c.family() == choices && slices.ContainsFunc(c.Members, func(member string) bool { return strings.Contains(member, "?") }) {
		_, label, _ := strings.Cut(cell.Text, ":") // the catalog does not tell these members apart
		return fmt.Sprintf("CAST(%s AS BINARY) = x'%x'", quote(c.Name), label)
	}
	return quote(c.Name) + " = " + literal
}
