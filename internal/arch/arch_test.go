package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const (
	fileLines     = 1000
	testFileLines = 1500
	funcLines     = 70
	// longShare is how many of all functions may be over funcLines, with a stated reason.
	longShare = 0.03
)

type source struct {
	dir  string // slash path below the root of the module
	path string
	file *ast.File
	fset *token.FileSet
	text string
}

func (s *source) isTest() bool { return strings.HasSuffix(s.path, "_test.go") }

func sources(t *testing.T) []source {
	t.Helper()
	all, err := parseSources()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

var parseSources = sync.OnceValues(func() ([]source, error) {
	root := filepath.Join("..", "..")
	var all []source
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules" || nestedModule(path)) {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, path, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		all = append(all, source{filepath.ToSlash(filepath.Dir(rel)), filepath.ToSlash(rel), f, fset, string(text)})
		return nil
	})
	return all, err
})

func nestedModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil && dir != filepath.Join("..", "..")
}

func TestBubblesAreOurs(t *testing.T) {
	for _, s := range sources(t) {
		for _, im := range s.file.Imports {
			if im.Path.Value == `"testing/synctest"` && s.dir != "internal/base/synctest" {
				t.Errorf("%s imports testing/synctest, which can kill the race detector: use internal/base/synctest", s.path)
			}
		}
	}
}

func TestEveryPackageHasADoc(t *testing.T) {
	documented := map[string]bool{}
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		where := filepath.Base(s.path) == "doc.go" || !strings.HasPrefix(s.dir, "internal/")
		documented[s.dir] = documented[s.dir] || s.file.Doc != nil && where
	}
	for dir, ok := range documented {
		if !ok {
			t.Errorf("%s has no package comment; one of internal stands in doc.go", dir)
		}
	}
}

func TestFileLengths(t *testing.T) {
	for _, s := range sources(t) {
		limit := fileLines
		if s.isTest() {
			limit = testFileLines
		}
		if n := strings.Count(s.text, "\n"); n > limit {
			t.Errorf("%s has %d lines, more than %d: one file, one subject", s.path, n, limit)
		}
	}
}

func TestFunctionLengths(t *testing.T) {
	total, long := 0, 0
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		for _, d := range s.file.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			total++
			n := s.fset.Position(fn.End()).Line - s.fset.Position(fn.Pos()).Line + 1
			if n <= funcLines {
				continue
			}
			long++
			if fn.Doc == nil || !strings.Contains(docText(fn.Doc), "//arch:long ") {
				t.Errorf("%s: %s has %d lines, more than %d, and no //arch:long with a reason", s.path, fn.Name.Name, n, funcLines)
			}
		}
	}
	if share := float64(long) / float64(max(total, 1)); share > longShare {
		t.Errorf("%d of %d functions are over %d lines (%s), more than %s", long, total, funcLines, percent(share), percent(longShare))
	}
}

// docText keeps directives, which ast.CommentGroup.Text drops.
func docText(g *ast.CommentGroup) string {
	var b strings.Builder
	for _, c := range g.List {
		b.WriteString(c.Text)
		b.WriteByte('\n')
	}
	return b.String()
}

func percent(f float64) string { return fmt.Sprintf("%.1f %%", 100*f) }
