package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/cli/command"
)

func TestDumpLimits(t *testing.T) {
	sparse := func(name, head string, size int64) string {
		name = filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(name, []byte(head), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(name, size); err != nil {
			t.Fatal(err)
		}
		return name
	}
	// Offset 0, a length of 1 GiB, leader epoch 0, magic 2.
	const hugeBatch = "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x40\x00\x00\x00" + "\x00\x00\x00\x00" + "\x02"
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"debug", "dump-log", sparse("leader-epoch-checkpoint", "", 256<<20+1)}, "is larger than the limit of 256 MiB"},
		{[]string{"debug", "dump-log", sparse("0.snapshot", "", 256<<20+1)}, "is larger than the limit of 256 MiB"},
		{[]string{"debug", "dump-log", sparse("0.log", hugeBatch, 1<<30+12)}, "more than the limit of 1 GiB"},
	} {
		var out bytes.Buffer
		if status := (&Program{Stdout: &out, Stderr: &out}).Main(t.Context(), c.args); status != command.StatusError || !strings.Contains(out.String(), c.want) {
			t.Errorf("%v: status %d, %.200q; want %s", c.args, status, out.String(), c.want)
		}
	}
}
