package display

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

const (
	TableWidth = 120 // of wrapped text that does not go to a terminal
	columnGap  = 2
)

// A Table aligns rows under the names of their columns. Cells pass through SafeText.
//
// On a terminal, a table that is too wide continues its widest cells on further lines. In a
// pipe or file each row stays one line, for grep and awk. No text is cut either way.
type Table struct {
	w       io.Writer
	Columns int        // at which it wraps; 0 for never
	rows    [][]string // the header first
}

// NewTable returns a table with the given column names, which Flush writes to w.
func NewTable(w io.Writer, columns ...string) *Table {
	return &Table{w: w, Columns: TerminalWidth(w), rows: [][]string{columns}}
}

// WrapInPipes makes the table wrap even if it is not written to a terminal. It is meant for tables
// of sentences, which scripts do not parse.
func (t *Table) WrapInPipes() { t.Columns = cmp.Or(t.Columns, TableWidth) }

// Row adds a row with one cell for each column.
func (t *Table) Row(cells ...any) {
	texts := make([]string, len(t.rows[0]))
	for i, c := range cells {
		texts[i] = SafeText(fmt.Sprint(c))
	}
	t.rows = append(t.rows, texts)
}

// Flush writes the table.
func (t *Table) Flush() error {
	widths := t.columnWidths()
	out := bufio.NewWriter(t.w)
	for _, row := range t.rows {
		for more := true; more; {
			var line strings.Builder
			more = false
			for i, cell := range row {
				cell, row[i] = CutToWidth(cell, widths[i])
				more = more || row[i] != ""
				line.WriteString(cell + strings.Repeat(" ", widths[i]-TextWidth(cell)+columnGap))
			}
			fmt.Fprintln(out, strings.TrimRight(line.String(), " "))
		}
	}
	return out.Flush()
}

// columnWidths returns the width of each column. They exceed the terminal only if no column can shrink.
func (t *Table) columnWidths() []int {
	widths := make([]int, len(t.rows[0]))
	least := make([]int, len(widths))
	for n, row := range t.rows {
		for i, cell := range row {
			widths[i] = max(widths[i], TextWidth(cell))
			least[i] = max(least[i], leastWidth(cell, n == 0))
		}
	}
	total := columnGap * (len(widths) - 1)
	for _, w := range widths {
		total += w
	}
	for ; t.Columns > 0 && total > t.Columns; total-- {
		widest := -1
		for i, w := range widths {
			if w > least[i] && (widest < 0 || w > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

// leastWidth returns the width that a cell needs: that of a wide character, of each word of a header,
// and of a whole number, whose halves would read as two numbers.
func leastWidth(cell string, header bool) int {
	least := 2
	if _, err := strconv.ParseInt(cell, 10, 64); err == nil || header {
		for word := range strings.FieldsSeq(cell) {
			least = max(least, TextWidth(word))
		}
	}
	return least
}

// CutToWidth splits text so that head fits in columns, after a space or comma if there is one.
func CutToWidth(text string, columns int) (head, rest string) {
	used := 0
	for i, r := range text {
		if used += runeWidth(r); used > columns {
			if at := strings.LastIndexAny(text[:i], " ,"); at > 0 && r != ' ' {
				i = at + 1
			}
			return text[:i], strings.TrimLeft(text[i:], " ")
		}
	}
	return text, ""
}

// TextWidth returns how many terminal columns text takes.
func TextWidth(text string) (columns int) {
	for _, r := range text {
		columns += runeWidth(r)
	}
	return columns
}

func runeWidth(r rune) int {
	if r <= unicode.MaxASCII {
		return 1
	}
	if unicode.In(r, unicode.Mn, unicode.Me) {
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}
