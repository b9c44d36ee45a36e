package jsontree

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff {\"b\" : [1.50, -0, 1E+3],\r\n\"a\":null}\r\n": `{"b":[1.50,-0,1E+3],"a":null}`,
		`"\u00e9\/\ud83d\ude00\ud83d\u001f\b"`:                 "\"é/😀\ufffd\\u001F\\b\"",
		`{"a":1,"b":2,"a":3}`:                                  `{"a":3,"b":2}`,
		"// one\n[true, /* two */ \"//\"] // three":            `[true,"//"]`,
		`[[[]]]`: `[[[]]]`,

		``:                "line 1, column 1: invalid JSON: expected a value, found the end of the text",
		"[1,\r\n\"é\" 2]": "line 2, column 5: invalid JSON: expected ',' or ']', found '2'",
		"\ufeff{a:1}":     "line 1, column 2: invalid JSON: expected a key in double quotes, found 'a'",
		`01`:              "line 1, column 2: invalid JSON: expected the end of the text, found '1'",
		`"C:\x"`:          `line 1, column 4: invalid JSON: unknown escape; write a backslash as \\`,
		"\"\xe9\"":        "line 1, column 2: invalid JSON: the text is not UTF-8",
		`1 /* open`:       "line 1, column 3: invalid JSON: expected the end of the text, found '/'",
		`[[[[]]]]`:        "line 1, column 4: brackets nest more than 3 deep",
	} {
		var got string
		if v, err := Parse(text, Options{NestingMax: 3, Comments: true}); err != nil {
			got = err.Error()
		} else {
			got = string(v.Append(nil))
		}
		if got != want {
			t.Errorf("%q:\n got %s\nwant %s", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`{"b":[1.5e-3,true,null],"a":"\u00e9\ud83d\ude00\n","b":{}}`)
	f.Add(`[1,] // no`)
	decode := func(text []byte) (v any) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if err := d.Decode(&v); err != nil {
			return err
		}
		return v
	}
	f.Fuzz(func(t *testing.T, text string) {
		v, err := Parse(text, Options{NestingMax: 10_000}) // that of encoding/json
		plain := []byte(strings.TrimPrefix(text, byteOrderMark))
		if valid := json.Valid(plain) && utf8.Valid(plain); valid != (err == nil) {
			t.Fatalf("encoding/json says %v; got %v", valid, err)
		}
		if err == nil && !reflect.DeepEqual(decode(plain), decode(new(v.Sorted()).Append(nil))) {
			t.Fatalf("got %s", v.Append(nil))
		}
	})
}
