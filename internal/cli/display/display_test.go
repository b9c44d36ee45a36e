package display

import (
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/cli/clitest"
)

func TestSafeText(t *testing.T) {
	for text, want := range map[string]string{
		"plain é 日本 \\ '":    "plain é 日本 \\ '",
		"\x1b[2J\a":          `\x1b[2J\a`,
		"a\tb\r\nc\x7f":      `a\tb\r\nc\x7f`,
		"\u009b\u202e\u2028": `\u009b\u202e\u2028`,
		"\xff\ufffd":         `\xff` + "\ufffd",
	} {
		if got := SafeText(text); got != want {
			t.Errorf("safeText(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestTable(t *testing.T) {
	long, words := strings.Repeat("n", 130), strings.Repeat("word ", 25)+"end"
	for name, tt := range map[string]struct {
		columns int
		rows    [][]any
		want    string
	}{
		"names stay text":             {0, [][]any{{"a\n\x1b", 1}, {"日本", 22}}, "NAME     N\n" + `a\n\x1b  1` + "\n日本     22\n"},
		"a pipe gets whole rows":      {0, [][]any{{long, 1}}, "NAME" + strings.Repeat(" ", 128) + "N\n" + long + "  1\n"},
		"a terminal gets 120 columns": {120, [][]any{{long, 1}}, "NAME" + strings.Repeat(" ", 115) + "N\n" + long[:117] + "  1\n" + long[117:] + "\n"},
		"numbers stay whole":          {14, [][]any{{"abcdefgh", 12345678}}, "NAME  N\nabcd  12345678\nefgh\n"},
		"words stay whole":            {120, [][]any{{"a", words}}, "NAME  N\na     " + words[:114] + "\n      word word end\n"},
	} {
		var out strings.Builder
		tab := NewTable(&out, "NAME", "N")
		tab.Columns = tt.columns
		for _, row := range tt.rows {
			tab.Row(row...)
		}
		if err := tab.Flush(); err != nil || out.String() != tt.want {
			t.Errorf("%s: %v\n%s\nwant\n%s", name, err, out.String(), tt.want)
		}
	}
}

func TestProgressBar(t *testing.T) {
	for columns, want := range map[int]string{
		0:  "kept\n",
		30: eraseLine + "[========        ] half" + eraseLine + "kept\n" + eraseLine + `\x1b` + strings.Repeat("x", 25) + eraseLine,
	} {
		synctest.Test(t, func(t *testing.T) {
			var out clitest.Buffer
			bar := NewProgressBar(&out, columns)
			bar.Set(1, 4, "a quarter")
			time.Sleep(progressDelay - time.Millisecond)
			bar.Set(2, 4, "half")
			time.Sleep(2 * time.Millisecond)
			bar.Note("kept")
			bar.Set(3, 0, "\x1b"+strings.Repeat("x", 40))
			time.Sleep(RedrawInterval)
			bar.Set(4, 4, "cleared before it is drawn")
			bar.Clear()
			time.Sleep(time.Minute)
			if out.String() != want {
				t.Errorf("%d columns:\n%q\nwant\n%q", columns, out.String(), want)
			}
		})
	}
}
