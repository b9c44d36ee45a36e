package linkcmd

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// printLine writes one line of safe text.
func printLine(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, display.SafeText(fmt.Sprintf(format, args...)))
}

// printField writes a labelled line, unless text is empty.
func printField(w io.Writer, label, text string) {
	if text != "" {
		printLine(w, "%-12s%s", label+":", text)
	}
}

func printNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		printLine(w, "Note: %s", note)
	}
}

// printTable writes a table after an empty line.
func printTable(w io.Writer, table *display.Table) {
	fmt.Fprintln(w)
	_ = table.Flush() // like the lines around it
}

// causes groups names by a cause that many may share, in the order of first mention.
type causes struct {
	order []string
	names map[string][]string
}

// add does nothing for an empty cause. The name may be empty.
func (c *causes) add(name, cause string) {
	if cause == "" {
		return
	}
	if c.names == nil {
		c.names = make(map[string][]string)
	}
	if c.names[cause] == nil {
		c.order = append(c.order, cause)
	}
	c.names[cause] = append(c.names[cause], name)
}

// print writes a line for each cause under a heading, or nothing if there is none.
func (c *causes) print(w io.Writer, heading string) {
	if len(c.order) > 0 {
		fmt.Fprintf(w, "\n%s:\n", heading)
	}
	for _, cause := range c.order {
		if names := strings.Join(c.names[cause], ", "); names != "" {
			cause = names + ": " + cause
		}
		printLine(w, "- %s", cause)
	}
}

// numberText formats a number for which a negative value means unknown.
func numberText(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// millisText is like numberText, for a duration.
func millisText(ms int64) string {
	if ms < 0 {
		return "-"
	}
	return prose.Duration(time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return "unknown"
	}
	return display.TimeText(t.UnixMilli())
}

func filterText(f linkapi.Filter) string {
	text := strings.Join(f.Include, ",")
	switch {
	case text == "":
		return "left out"
	case len(f.Exclude) > 0:
		return text + " except " + strings.Join(f.Exclude, ",")
	}
	return text
}

// orEmpty keeps a list from being null in JSON.
func orEmpty[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}
