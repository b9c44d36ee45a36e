package filter

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTextOrExpression(t *testing.T) {
	const expression, faulty = "(expression)", "(faulty)"
	for typed, want := range map[string]string{
		"tea": "tea", " green tea ": "green tea", "c-7": "c-7", "42": "42", "value": "value", "ann@example.com": "ann@example.com",
		"fish and chips": "fish and chips", `"item":"tea"`: `"item":"tea"`, "чай": "чай",
		`"a == b"`: "a == b", `'it is'`: "it is", `"say \"hi\""`: `say "hi"`,

		"true": expression, "value.active": expression, `"a" == "b"`: expression, `value contains "tea"`: expression,

		"": faulty, "value.n >": faulty, "vaule.n == 1": faulty, "value contains tea": faulty, "key in [a]": faulty,
		"any(value.items": faulty, strings.Repeat("x", maxSearchBytes+1): faulty,
	} {
		got := faulty
		if f, err := CompileSearch(typed, Compile); err == nil {
			if got = f.SearchText(); got == "" {
				got = expression
			}
		}
		if got != want {
			t.Errorf("%.40q is taken for %q, want %q", typed, got, want)
		}
	}
}

func TestSearch(t *testing.T) {
	f, err := CompileSearch("Zoë", Compile)
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		record kgo.Record
		want   bool
	}{
		"key":             {kgo.Record{Key: []byte("ZOË")}, true},
		"binary value":    {kgo.Record{Value: []byte("\xff\x00zoë\xc3")}, true},
		"escaped JSON":    {kgo.Record{Value: []byte(`{"name":"Zo\u00EB"}`)}, true},
		"across chunks":   {kgo.Record{Value: []byte(strings.Repeat("x", searchChunkBytes-3) + "zoë")}, true},
		"header name":     {kgo.Record{Headers: []kgo.RecordHeader{{Key: "zoë"}}}, true},
		"repeated header": {kgo.Record{Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("zoë")}, {Key: "h"}}}, true},
		"other text":      {kgo.Record{Value: []byte("zoe")}, false},
		"nulls":           {kgo.Record{}, false},
	} {
		if got, err := f.Match(&tt.record); got != tt.want || err != nil {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestSearchDecodesEscapes(t *testing.T) {
	const value = `{"n":"\u041f\u0440\u0438\u0432\u0435\u0442 a\/b \u003cp\u003e \ud83d\ude00 say \"hi\" C:\\new \\u0051"}`
	for text, want := range map[string]bool{
		"привет": true, "ПРИВЕТ A/B": true, "<p>": true, "😀": true, `say "hi"`: true, `c:\new`: true, `\u041f`: true,
		"q": false, "\new": false,
	} {
		f, err := newSearch(text)
		if err != nil {
			t.Fatal(err)
		}
		for _, padding := range []int{0, searchChunkBytes - 10} {
			if got, _ := f.Match(&kgo.Record{Value: []byte(strings.Repeat("x", padding) + value)}); got != want {
				t.Errorf("%q after %d bytes: %v", text, padding, got)
			}
		}
	}
}

// FuzzSearch checks that a search finds its own text, also as a JSON string.
func FuzzSearch(f *testing.F) {
	for _, seed := range []string{"tea", `"a\"b"`, "'", `""`, "İ", "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		if s, err := CompileSearch(typed, Compile); err == nil && s.SearchText() != "" {
			if found, err := s.Match(&kgo.Record{Value: []byte("<" + s.SearchText() + ">")}); !found || err != nil {
				t.Errorf("%q does not find its text: %v", typed, err)
			}
			quoted, _ := json.Marshal(s.SearchText())
			if found, _ := s.Match(&kgo.Record{Value: quoted}); !found && utf8.ValidString(s.SearchText()) {
				t.Errorf("%q does not find %s", typed, quoted)
			}
		}
	})
}
