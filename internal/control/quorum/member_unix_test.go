//go:build unix

package quorum

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestTheDirectoryIsPrivate(t *testing.T) {
	cfg := testConfig(vfs.OS)
	cfg.Dir = t.TempDir()
	dir := filepath.Join(cfg.Dir, metadataLog.String())
	wantAfterOpening := func(want fs.FileMode) {
		t.Helper()
		m, err := OpenMember(cfg, newMachine(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(dir)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != want {
			t.Errorf("the directory has the permissions %v, want %v", got, want)
		}
	}
	wantAfterOpening(0o700)
	if err := os.Chmod(dir, 0o755); err != nil { // as release 0.1.0 leaves it
		t.Fatal(err)
	}
	wantAfterOpening(0o750)
}
