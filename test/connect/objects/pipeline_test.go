//go:build manual && linux

package objects

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/test/harness/wait"
)

// The README's blocks are the set-up, the job, some changes, a query, and what that prints.
func TestPipeline(t *testing.T) {
	bin, broker := startForPage(t)
	run := func(script string) {
		t.Helper()
		if output, err := shell(t, script); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, output)
		}
	}
	page, job := blocks("examples/pipeline/README.md"), filepath.Join(bin, "job")
	run(page[0])
	run(strings.Replace(page[1], "go run", "go build -o "+job, 1)) // a process that the test can end
	start(t, exec.Command(job, "-brokers", broker, "-state", t.TempDir()))
	awaitOutput(t, page[3], "CZ 5700\nDE 800\n") // the snapshot, so that the changes come from the stream
	run(page[2])
	awaitOutput(t, page[3], page[4])
	run("moldau connect rm shop")
	wait.Until(t, "the slot is dropped", func() bool {
		_, err := shell(t, `psql -d shop -c "SELECT pg_drop_replication_slot('shop')"`)
		return err == nil
	})
}
