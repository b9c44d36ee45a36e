package jaas

import (
	"maps"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`M required;`: {},
		`M REQUIRED username="a" password='b "c"' ;`:           {"username": "a", "password": `b "c"`},
		"M\r\n optional // one\r\n a = b /* two */ n=12 ;\r\n": {"a": "b", "n": "12"},
		`M required "user_a@b.c"="x;y=//z" user_a-b_$.c="";`:   {"user_a@b.c": "x;y=//z", "user_a-b_$.c": ""},
		`M required p="\\ \" \t \q \101 \477 \351 č";`:         {"p": "\\ \" \t q A '7 é č"},
	} {
		e, err := Parse(text)
		if err != nil || e.Module != "M" || !maps.Equal(e.Options, want) {
			t.Errorf("Parse(%q) = %q, %v; want %q", text, e, err, want)
		}
	}
}

func TestErrorsGiveThePlaceAndNoSecret(t *testing.T) {
	for text, want := range map[string]string{
		``:                              "the name of a login module at the end",
		`M password="hunter2";`:         `"required" after the login module at character 3`,
		`M required password="hunter2"`: "the final semicolon at the end",
		`M required password="hunter2;`: "closing quote on the same line at character 21",
		`M required p=my hunter2;`:      `"=" (write options as name="value") at character 24`,
		`M required; hunter2 required;`: "only one login module",
	} {
		_, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Parse(%q): %v; want %q", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`M required a="b\101" /* c */ d='e'; // f`)
	f.Add("\\\"\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Parse(text) // must not panic
		if e, err := Parse("M required p=" + Quote(text) + ";"); err != nil || e.Options["p"] != text {
			t.Fatalf("%q came back as %q, %v", text, e.Options["p"], err)
		}
	})
}
