package plugins

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestOpenFileIsConfined(t *testing.T) {
	parent := t.TempDir()
	allowed, beside := filepath.Join(parent, "data"), filepath.Join(parent, "data2")
	for _, dir := range []string{allowed, beside} {
		os.Mkdir(dir, 0o700)
	}
	if err := os.Symlink(beside, filepath.Join(allowed, "link")); err != nil {
		t.Fatal(err)
	}
	l := Loader{Worker: connect.Config{AllowedPathsSetting: allowed}}
	for name, want := range map[string]bool{allowed + "/f": true, beside + "/f": false, allowed + "/../data2/f": false, allowed + "/link/f": false} {
		f, err := l.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o600)
		if f.Close(); (err == nil) != want {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
