package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestRestoreComparesPlacesAndPreviews(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		dir := t.TempDir()
		point := &bucket.Point{
			PointID: bucket.PointID{Number: 4, TimeMs: 1_800_000_000_000},
			Topics:  []bucket.PointTopic{{ID: ids.NewUUID(), Name: "orders", Replicas: 3, Partitions: make([]bucket.PointPartition, 2)}},
		}
		point.Metadata, _ = metadata.NewDelta(nil).Apply(0, 0).Export(config.IsSecret)
		for _, name := range []string{"old", "older", "new"} {
			if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := bucket.New(objstore.NewDirectory(filepath.Join(dir, "old")), 0).PutPoint(t.Context(), point); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("old", filepath.Join(dir, "link")); err != nil {
			t.Fatal(err)
		}
		run := func(target string, want int, args ...string) (stdout, stderr string) {
			t.Helper()
			var out, errs strings.Builder
			p := &Program{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs}
			args = append([]string{"restore", "--from", "file://" + dir + "/old", "--override", "node.id=1", "--override", "log.dirs=" + dir + "/data",
				"--override", "backup.enable=true", "--override", "remote.storage.url=file://" + dir + target}, args...)
			if status := p.Main(t.Context(), args); status != want {
				t.Fatalf("into %s: status %d, want %d:\n%s%s", target, status, want, &out, &errs)
			}
			return out.String(), errs.String()
		}

		for target, want := range map[string]string{"/old/": "takes over", "/link": "takes over", "/older": "is only read"} {
			if out, _ := run(target, 0, "--dry-run"); !strings.Contains(out, want) || !strings.Contains(out, "orders") || !strings.Contains(out, "Dry run") {
				t.Errorf("into %s, want %q:\n%s", target, want, out)
			}
		}
		if _, errs := run("/link/drill", 1); !strings.Contains(errs, "one inside the other") {
			t.Errorf("got %s", errs)
		}
		entries, _ := os.ReadDir(dir)
		if objects, _ := os.ReadDir(filepath.Join(dir, "older")); len(entries) != 4 || len(objects) > 0 {
			t.Fatalf("the previews have left %v and %v", entries, objects)
		}

		out, errs := run("/new", 0, "-o", "json")
		var result backupapi.Restore
		if err := json.Unmarshal([]byte(out), &result); err != nil || result.Point.Number != 4 || len(result.Topics) != 1 || !strings.Contains(errs, "Node 1 is prepared") {
			t.Errorf("got %v:\n%s%s", err, out, errs)
		}
		t.Log(errs)
	})
}
