package plugins

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestProvidersFollowLinksOnlyWithinTheAllowedPaths(t *testing.T) {
	allowed, outside := t.TempDir(), t.TempDir()
	in := func(name string) string { return filepath.Join(allowed, name) }
	err := errors.Join(
		os.WriteFile(filepath.Join(outside, "f"), []byte("k=outside"), 0o600), os.WriteFile(in("f"), []byte("k=inside"), 0o600),
		os.Symlink(outside, in("dir-out")), os.Symlink(filepath.Join(outside, "f"), in("file-out")),
		os.Symlink("f", in("relative")), os.Symlink(in("f"), in("absolute")))
	if err != nil {
		t.Fatal(err)
	}
	catalog, err := NewCatalog("test", nil)
	if err != nil {
		t.Fatal(err)
	}
	l := Loader{Catalog: catalog, Worker: connect.Config{AllowedPathsSetting: allowed, "config.providers": "file,directory"}}
	for variable, want := range map[string]string{
		"${directory:" + allowed + ":relative}": "k=inside", "${file:" + in("absolute") + ":k}": "inside",
		"${directory:" + in("dir-out") + ":f}": "", "${directory:" + allowed + ":file-out}": "", "${file:" + in("file-out") + ":k}": "",
	} {
		c := l.Load(map[string]string{"x": variable})
		if refused := len(c.Problems["x"]) > 0; refused != (want == "") || !refused && c.Config["x"] != want {
			t.Errorf("%s is %q, with the problems %q", variable, c.Config["x"], c.Problems["x"])
		}
	}
}
