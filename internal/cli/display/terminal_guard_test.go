package display

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// throughGuard writes text in two parts.
func throughGuard(text string, cut int) string {
	var screen strings.Builder
	g := &terminalGuard{terminal: &screen}
	_, _ = g.Write([]byte(text[:cut]))
	_, _ = g.Write([]byte(text[cut:]))
	g.flush()
	return screen.String()
}

func TestTerminalGuard(t *testing.T) {
	for text, want := range map[string]string{
		"a\x1b]52;c;eA==\ab\n":      `a\x1b]52;c;eA==\ab` + "\n",
		"paid\rowed\b":              `paid\rowed\b`,
		"C1 \u009b2J, raw \x9b2J":   `C1 \u009b2J, raw \x9b2J`,
		"\u202egpj.exe\u2066\u2028": `\u202egpj.exe\u2066\u2028`,
		"Čech\t世界 👩\u200d🚀 a\\b\n":  "Čech\t世界 👩\u200d🚀 a\\b\n",
		"cut \xe4\xb8":              `cut \xe4\xb8`,
	} {
		for cut := range len(text) + 1 {
			if got := throughGuard(text, cut); got != want {
				t.Errorf("%q, cut at %d: %q; want %q", text, cut, got, want)
			}
		}
	}
}

func FuzzTerminalGuard(f *testing.F) {
	f.Add("a\xc2\x9b\xe4\xb8\x96\xf0\x9f", uint(2))
	f.Fuzz(func(t *testing.T, text string, cut uint) {
		got := throughGuard(text, int(cut%uint(len(text)+1)))
		if !utf8.ValidString(got) || strings.ContainsFunc(got, actsOnTerminal) || got != throughGuard(text, 0) {
			t.Errorf("%q is shown as %q", text, got)
		}
	})
}
