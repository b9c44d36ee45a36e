package manifest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
)

// bytesMax bounds the text of all files together. Its tree takes some 30 times as much memory.
const bytesMax = 32 << 20

// A Source is the text of one file, in UTF-8.
type Source struct {
	Name string
	Text string
}

// ReadSources reads files, and the *.yaml and *.yml files in and below directories. It follows
// symbolic links, reads no file twice, and passes over names that start with a dot, such as .git and
// the ..data of a Kubernetes volume.
func ReadSources(paths []string) ([]Source, error) {
	r := sourceReader{seen: make(map[string]bool)}
	for _, path := range paths {
		before := r.found
		if err := r.read(path, true); err != nil {
			return nil, err
		}
		if r.found == before {
			return nil, fmt.Errorf("%s: the directory has no *.yaml or *.yml file; check the path", path)
		}
	}
	return r.sources, nil
}

type sourceReader struct {
	sources []Source
	seen    map[string]bool // by the absolute path without links
	found   int             // files, and the paths that were read before
	bytes   int
}

// read adds a file or directory. One that the user has named may be of any kind, such as a pipe.
func (r *sourceReader) read(path string, named bool) error {
	info, err := os.Stat(path)
	if err != nil { // even a broken link, which may stand for a directory of resources
		return fmt.Errorf("%w; check the path", err)
	}
	switch {
	case !named && !info.IsDir() && !isYAML(path):
		return nil
	case !r.firstVisit(path):
		r.found++
		return nil
	case info.IsDir():
		return r.readDir(path)
	case !named && !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file; remove it, or name it with -f", path)
	}
	return r.readFile(path)
}

func isYAML(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	return ext == ".yaml" || ext == ".yml"
}

func (r *sourceReader) firstVisit(path string) bool {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if target, err := filepath.EvalSymlinks(path); err == nil { // a pipe has none
		path = target
	}
	first := !r.seen[path]
	r.seen[path] = true
	return first
}

func (r *sourceReader) readDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		if err := r.read(filepath.Join(dir, e.Name()), false); err != nil {
			return err
		}
	}
	return nil
}

func (r *sourceReader) readFile(path string) error {
	content, err := settings.ReadLimited(path, bytesMax)
	if err != nil {
		return err
	}
	if r.bytes += len(content); r.bytes > bytesMax {
		return fmt.Errorf("%s: the files together exceed the limit of %d MiB; apply them in parts", path, bytesMax>>20)
	}
	text, err := settings.DecodeText(content)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	r.found++
	r.sources = append(r.sources, Source{Name: path, Text: text})
	return nil
}
