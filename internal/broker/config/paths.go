package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"unicode"
)

// onDisk returns the spelling under which a configured path exists. Release 0.1.0 passed the bytes
// of a Latin-1 file to the system undecoded, and the directories that it created must be found.
func onDisk(path string) string {
	var latin1 []byte
	for _, r := range path {
		if r > unicode.MaxLatin1 {
			return path
		}
		latin1 = append(latin1, byte(r))
	}
	if string(latin1) == path {
		return path
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(string(latin1)); err == nil {
			return string(latin1)
		}
	}
	return path
}

// overlap reports whether two directories are the same, or one is inside the other. An empty path
// overlaps nothing.
func overlap(a, b string) bool {
	if a == "" || b == "" {
		return false
	}
	a, b = realPath(a), realPath(b)
	return contains(a, b) || contains(b, a)
}

func contains(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// realPath makes a path absolute, and resolves the symbolic links in the part of it that exists.
func realPath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(realPath(parent), filepath.Base(path))
}
