package api

import "testing"

func TestCSVField(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "-5": "-5", "-": `"'-"`, "-5+1": `"'-5+1"`, "@x": `"'@x"`, " =x": `" '=x"`, "\t=x": "\"\t'=x\"", "＝x": `"'＝x"`,
		"a;=x": `"a;'=x"`, `a;"=x`: `"a;""'=x"`, "a\n+x": "\"a\n'+x\"", "a-b=c": `"a-b=c"`,
	} {
		if got := csvField(text); got != want {
			t.Errorf("%q is written as %s, want %s", text, got, want)
		}
	}
}
