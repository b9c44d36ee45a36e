package display

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// TerminalWidth returns the number of columns of w, or 0 if w is not a terminal.
func TerminalWidth(w io.Writer) int {
	f, ok := Unguarded(w).(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return 0
	}
	if columns, _, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 {
		return columns
	}
	return 80
}

// SafeText escapes what a terminal would act on or hide: control characters, line separators, format
// characters such as bidirectional overrides, and bytes that are not UTF-8. It is for a name within a
// line or a table, where a line end would forge another; a terminalGuard covers all other output.
func SafeText(s string) string { return escapeRunes(s, isUnsafe) }

// escapeRunes writes the characters that match, and bytes that are not UTF-8, as Go's escape sequences.
func escapeRunes(s string, match func(rune) bool) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, match) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case match(r):
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		default:
			b.WriteRune(r)
		}
		s = s[size:]
	}
	return b.String()
}

func isUnsafe(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp)
}

// SafeLines is like SafeText, but keeps line ends.
func SafeLines(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		lines[i] = SafeText(line)
	}
	return strings.Join(lines, "\n")
}
