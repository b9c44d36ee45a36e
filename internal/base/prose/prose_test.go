package prose

import (
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 400 * time.Millisecond: "0.4s", 59 * time.Second: "59s", 187 * time.Second: "3m07s",
		61 * time.Minute: "1h01m", 53 * time.Hour: "2d05h",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

func TestShellWord(t *testing.T) {
	for s, want := range map[string]string{
		"orders:0=12": "orders:0=12", "": "''", "a b": "'a b'", "$(id)": "'$(id)'", "it's": `'it'\''s'`, "=x": "'=x'",
		"a\x1b[2J'1": `$'a\033[2J\0471'`, "a\n": `$'a\012'`, "\xff": `$'\377'`, "\u202e": `$'\342\200\256'`,
	} {
		if got := ShellWord(s); got != want {
			t.Errorf("%q: %s, want %s", s, got, want)
		}
	}
}
