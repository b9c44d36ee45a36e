package types

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
)

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// Select returns the expression whose result is the column's cell, in a session that [ReadServer] has prepared.
func (c Column) Select() string {
	name := quote(c.Name)
	switch c.family() {
	case floats: // the server would print six digits of a FLOAT
		return name + " * 1e0"
	case bits:
		return "CAST(" + name + " AS UNSIGNED)"
	case choices:
		return "CONCAT(CAST(" + name + " AS UNSIGNED), ':', CAST(" + name + " AS BINARY))"
	case identifiers:
		return "CAST(" + name + " AS BINARY)"
	}
	if c.Unsigned { // without the zeros of ZEROFILL
		return name + " + 0"
	}
	return name
}

// exactBits is the size of a double's mantissa. The server compares a SET with a number as a double.
const exactBits = 53

// Sortable reports whether the column's type has literals.
func (c Column) Sortable() bool {
	switch c.family() {
	case unknown, documents, shapes, vectors:
		return false
	}
	return c.Type != "set" || len(c.Members) <= exactBits
}

// A cell can come from a stored offset, which users may edit.
var (
	numberText = regexp.MustCompile(`^-?\d+(\.\d+)?(e[+-]?\d+)?$`)
	timeText   = regexp.MustCompile(`^[-\d :.]+$`)
)

// Literal returns a constant that compares with the column, and with its other constants, in the order
// of ORDER BY. There is none for NULL, nor for a day such as February 30.
func (c Column) Literal(cell cdc.Cell) (sql string, ok bool) {
	if cell.State != cdc.Present || !c.Sortable() {
		return "", false
	}
	text := cell.Text
	switch c.family() {
	case characters:
		return fmt.Sprintf("_%s x'%x' COLLATE %s", c.Charset, text, c.Collation), true
	case octets:
		return fmt.Sprintf("_binary x'%x'", text), true
	case identifiers:
		return fmt.Sprintf("CAST(x'%x' AS %s)", text, c.Type), len(text) == identifierSizes[c.Type]
	case times:
		return "CAST('" + text + "' AS TIME(6))", timeText.MatchString(text)
	case dates:
		m, err := parseMoment(text)
		_, exists := m.time()
		return "CAST('" + text + "' AS DATETIME(6))", err == nil && timeText.MatchString(text) && (exists || m.month == 0 || m.day == 0)
	case choices:
		text, _, _ = strings.Cut(text, ":")
	case floats:
		if !strings.Contains(text, "e") {
			text += "e0"
		}
	}
	return text, numberText.MatchString(text)
}
