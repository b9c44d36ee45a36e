package config

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/moldau/moldau/internal/base/settings"
)

// escapeProperty writes text so that reading gives it back.
func escapeProperty(text string) string {
	var out strings.Builder
	for _, r := range text {
		switch r {
		case '\n':
			out.WriteString(`\n`)
		case '\r':
			out.WriteString(`\r`)
		case '\\', '=', ':', '#', '!', ' ', '\t', '\f', '\uFEFF':
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}

// FuzzProperties: no input panics; entries stand in the order of their lines, which
// exist; what was read and is written again, escaped, reads the same.
func FuzzProperties(f *testing.F) {
	for _, seed := range []string{"a=1\nb : 2\n", "a\\\n=\\\n\\\\", "#x\n!y\r\n\\ =\\u0041", "a=\\ud83d\\ude00\\ud83d", " \\\n\\\n", "listeners=PLAINTEXT://:9092,\\\n CONTROLLER://:9093"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		entries, err := settings.ReadProperties("f", content)
		if err != nil {
			return
		}
		lines, last := 1+strings.Count(string(content), "\n")+strings.Count(string(content), "\r"), 0
		var written strings.Builder
		for _, e := range entries {
			var line int
			if _, err := fmt.Sscanf(e.Where, "f:%d", &line); err != nil || line <= last || line > lines {
				t.Fatalf("entry %q stands at %s after line %d of %d", e.Name, e.Where, last, lines)
			}
			last = line
			if !utf8.ValidString(e.Name) || !utf8.ValidString(e.Value) {
				return // runes cannot carry it
			}
			fmt.Fprintf(&written, "%s=%s\n", escapeProperty(e.Name), escapeProperty(e.Value))
		}
		again, err := settings.ReadProperties("f", []byte(written.String()))
		if err != nil || len(again) != len(entries) {
			t.Fatalf("%d entries became %d, %v\n%s", len(entries), len(again), err, written.String())
		}
		for i := range entries {
			if again[i].Name != entries[i].Name || again[i].Value != entries[i].Value {
				t.Fatalf("entry %d: %q became %q", i, entries[i], again[i])
			}
		}
		New(entries) // must not panic
	})
}
