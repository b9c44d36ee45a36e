//go:build synctests

package whole

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// TestBackup runs the backup worlds of the seeds from FIRST=1 on. SEEDS says how many.
func TestBackup(t *testing.T) {
	keyFile := writeKey(t)
	runCovering(t, seedCount(t, 4), func(seed uint64, loud bool) (Coverage, string, error) {
		return RunBackup(seed, keyFile, loud)
	})
}

func TestBackupJudgeReportsTornTransaction(t *testing.T) {
	keyFile := writeKey(t)
	var events string
	var err error
	synctest.Test(t, func(*testing.T) { _, events, err = runBackupWorld(1, keyFile, false, restoreTornPoint) })
	if err == nil || !strings.Contains(err.Error(), "torn transaction") {
		t.Errorf("got %v, want a torn transaction\n%s", err, events)
	}
}

// restoreTornPoint restores a point in which one topic is some seconds older than the others.
func restoreTornPoint(w *backupWorld) error {
	old := w.addSite(backupBrokers, "first/")
	if err := old.found(); err != nil {
		return err
	}
	if err := old.workUntilDestroyed(8*time.Second, func(context.Context) {}); err != nil {
		return err
	}
	accounts := func(p *bucket.Point) *bucket.PointTopic {
		return &p.Topics[slices.IndexFunc(p.Topics, func(t bucket.PointTopic) bool { return t.Name == accountsTopic.name })]
	}
	newest := old.retained[len(old.retained)-1]
	*accounts(newest) = *accounts(old.retained[0])
	old.retained = []*bucket.Point{newest}
	b := old.openBucket()
	if err := b.DeletePoints(context.Background(), []bucket.PointID{newest.PointID}); err != nil {
		return err
	}
	if err := b.PutPoint(context.Background(), newest); err != nil {
		return err
	}
	return w.restore(old, w.addSite(1, "drill/"))
}

func writeKey(t *testing.T) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "backup.key")
	if err := os.WriteFile(path, []byte(peer.NewSecret().Text()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
