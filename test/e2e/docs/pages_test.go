package docs

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// pagesIn returns the Markdown files below the given folders, as paths from the repository's root.
func pagesIn(t *testing.T, folders ...string) []string {
	t.Helper()
	var pages []string
	for _, folder := range folders {
		err := fs.WalkDir(os.DirFS(root), folder, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".md") {
				pages = append(pages, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return pages
}

// guides returns the pages whose commands are run.
func guides(t *testing.T) []string {
	return append([]string{"README.md"}, pagesIn(t, "docs/start", "docs/use", "docs/operate")...)
}

func readPage(t *testing.T, page string) string {
	t.Helper()
	return readFile(t, filepath.Join(root, page))
}

// The front page links to a page directly, or through the README.md of the folders above the page.
func TestTheFrontPageLeadsToEveryPage(t *testing.T) {
	listed := map[string]bool{}
	var visit func(page string)
	visit = func(page string) {
		if listed[page] {
			return
		}
		listed[page] = true
		if path.Base(page) != "README.md" || !strings.HasPrefix(page, "docs/") {
			return
		}
		for _, m := range linkTarget.FindAllStringSubmatch(readPage(t, page), -1) {
			if file, _, _ := strings.Cut(m[1], "#"); !strings.Contains(file, "://") {
				visit(path.Join(path.Dir(page), file))
			}
		}
	}
	visit("docs/README.md")
	for _, page := range pagesIn(t, "docs") {
		if !listed[page] {
			t.Errorf("%s is not listed in docs/README.md, or in the README.md of its folder", page)
		}
	}
}
