package docs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeSpan    = regexp.MustCompile("`[^`]*`")
	linkTarget  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading     = regexp.MustCompile(`^#{1,6} +(.*)`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
)

// anchors returns the anchors that GitHub gives to the headings of a page.
func anchors(page string) []string {
	var all []string
	seen := map[string]int{}
	for _, e := range splitMarkdown(page) {
		m := heading.FindStringSubmatch(e.text)
		if e.fenced || m == nil {
			continue
		}
		title := linkTarget.ReplaceAllString(strings.ToLower(m[1]), "")
		anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-")
		if seen[anchor]++; seen[anchor] > 1 {
			anchor = fmt.Sprintf("%s-%d", anchor, seen[anchor]-1)
		}
		all = append(all, anchor)
	}
	return all
}

// resolves reports whether a relative link on a page names a file, and a heading in that file.
func resolves(files fs.FS, page, link string) bool {
	file, anchor, _ := strings.Cut(link, "#")
	if file != "" {
		page = filepath.ToSlash(filepath.Join(filepath.Dir(page), file))
	}
	if anchor == "" {
		_, err := fs.Stat(files, page)
		return err == nil
	}
	text, err := fs.ReadFile(files, page)
	return err == nil && slices.Contains(anchors(string(text)), anchor)
}

// brokenLinks checks every Markdown file, and returns "FILE:LINE: LINK" for each broken link.
func brokenLinks(files fs.FS) (broken []string, err error) {
	err = fs.WalkDir(files, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", ".cache", "node_modules", "target", "testdata"}, d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".md"):
			return nil
		}
		text, err := fs.ReadFile(files, path)
		for _, e := range splitMarkdown(string(text)) {
			for _, m := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(e.text, ""), -1) {
				if !e.fenced && !strings.Contains(m[1], "://") && !resolves(files, path, m[1]) {
					broken = append(broken, fmt.Sprintf("%s:%d: %s", path, e.line, m[1]))
				}
			}
		}
		return err
	})
	return broken, err
}

func TestLinksResolve(t *testing.T) {
	broken, err := brokenLinks(os.DirFS(root))
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range broken {
		t.Errorf("%s: no such file or heading", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	files := fstest.MapFS{
		"README.md": {Data: []byte("# Top\n" +
			"[a](docs/a.md) [b](docs/a.md#the-acksall-path) [c](#top) [d](docs/) [e](docs/a.md#twice-1)\n" +
			"[f](docs/b.md) [g](docs/a.md#comment) [h](#bottom)\n" +
			"`m[i](x)` [i](https://example.org/)\n")},
		"docs/a.md": {Data: []byte("## The `acks=all` path\n## Twice\n## Twice\n" +
			"```sh\n# comment\n[j](nowhere)\n```\n" +
			"[k](../README.md#top) ![l](README.md)\n")},
	}
	got, err := brokenLinks(files)
	want := []string{"README.md:3: docs/b.md", "README.md:3: docs/a.md#comment", "README.md:3: #bottom", "docs/a.md:8: README.md"}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}
