package cli

import (
	"strings"
	"testing"
)

func TestRealRecordsAreEscapedOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	const value = "a\x1b]52;c;eA==\a\u009b2J\u202eb"
	c := startCluster(t)
	c.ok("", "topic", "create", "t")
	c.ok(value+"\n", "put", "t")
	for _, format := range [][]string{nil, {"-o", "json"}, {"-f", `%v\n`}} {
		r := c.startOnPTY(80, append([]string{"cat", "t", "-e"}, format...)...)
		status := <-r.status
		if shown := r.screen.String(); status != 0 || !strings.Contains(shown, `\u009b2J\u202eb`) || strings.Contains(shown, "\x1b]") {
			t.Errorf("%v: status %d, and the terminal got %q", format, status, shown)
		}
	}
	if got := c.ok("", "cat", "t", "-e").stdout; got != value+"\n" {
		t.Errorf("the pipe got %q", got)
	}
}
