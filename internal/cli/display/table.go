package cli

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
	tableWidth = 120 // of wrapped text that does not go to a terminal
	columnGap  = 2
)

// A table aligns rows under the names of their columns. Cells pass through safeText.
//
// On a terminal, a table that is too wide continues its widest cells on further lines. In a
// pipe or file each row stays one line, for grep and awk. No text is cut either way.
type table struct {
	w       io.Writer
	columns int        // at which it wraps; 0 for never
	rows    [][]string // the header first
}

func newTable(w io.Writer, columns ...string) *table {
	return &table{w: w, columns: terminalWidth(w), rows: [][]string{columns}}
}

// wrapInPipes is for a table of sentences, which nobody greps.
func (t *table) wrapInPipes() { t.columns = cmp.Or(t.columns, tableWidth) }

// row adds a row with one cell for each column.
func (t *table) row(cells ...any) {
	texts := make([]string, len(t.rows[0]))
	for i, c := range cells {
		texts[i] = safeText(fmt.Sprint(c))
	}
	t.rows = append(t.rows, texts)
}

// flush writes the table.
func (t *table) flush() error {
	widths := t.columnWidths()
	out := bufio.NewWriter(t.w)
	for _, row := range t.rows {
		for more := true; more; {
			var line strings.Builder
			more = false
			for i, cell := range row {
				cell, row[i] = cutToWidth(cell, widths[i])
				more = more || row[i] != ""
				line.WriteString(cell + strings.Repeat(" ", widths[i]-textWidth(cell)+columnGap))
			}
			fmt.Fprintln(out, strings.TrimRight(line.String(), " "))
		}
	}
	return out.Flush()
}

// columnWidths returns the width of each column. They exceed the terminal only if no column can shrink.
func (t *table) columnWidths() []int {
	widths := make([]int, len(t.rows[0]))
	least := make([]int, len(widths))
	for n, row := range t.rows {
		for i, cell := range row {
			widths[i] = max(widths[i], textWidth(cell))
			least[i] = max(least[i], leastWidth(cell, n == 0))
		}
	}
	total := columnGap * (len(widths) - 1)
	for _, w := range widths {
		total += w
	}
	for ; t.columns > 0 && total > t.columns; total-- {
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
			least = max(least, textWidth(word))
		}
	}
	return least
}

// cutToWidth splits text so that head fits in columns, after a space or comma if there is one.
func cutToWidth(text string, columns int) (head, rest string) {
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

// textWidth returns how many terminal columns text takes.
func textWidth(text string) (columns int) {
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
