package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var pagePath = regexp.MustCompile(`\bdocs/[\w/-]+\.md(?:#[\w-]+)?`)

// Messages, comments, alerts and charts name pages by their path from the root.
func TestPagesThatTheSourceNamesExist(t *testing.T) {
	files := os.DirFS(root)
	for _, folder := range []string{"cmd", "connect", "deploy", "embedded", "examples", "internal", "serde", "streams"} {
		err := fs.WalkDir(files, folder, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && slices.Contains([]string{"dist", "node_modules", "target", "testdata"}, d.Name()):
				return fs.SkipDir
			case d.IsDir() || strings.HasSuffix(path, "_test.go"):
				return nil
			}
			for _, page := range pagePath.FindAllString(readFile(t, filepath.Join(root, path)), -1) {
				if !resolves(files, "README.md", page) {
					t.Errorf("%s names %s: no such file or heading", path, page)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
