package linkcmd

import (
	"slices"
	"testing"
)

func TestSplitPatterns(t *testing.T) {
	for text, want := range map[string][]string{
		"":                   nil,
		"a, b,,c,":           {"a", "b", "c"},
		"a{1,3},b{2,}":       {"a{1,3}", "b{2,}"},
		"[a,b],[^,]+":        {"[a,b]", "[^,]+"},
		"[],(],x":            {"[],(]", "x"},
		"[[:alpha:],],x":     {"[[:alpha:],]", "x"},
		`a\,b,\[,\{,(c,d),e`: {`a\,b`, `\[`, `\{`, "(c,d)", "e"},
	} {
		if got := splitPatterns(text); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
