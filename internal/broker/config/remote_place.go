package config

import (
	"path/filepath"
	"strings"
)

// Contains reports whether the objects of other lie below r's prefix or at it, however the two URLs are spelt.
func (r *Remote) Contains(other *Remote) bool { return strings.HasPrefix(other.place(), r.place()) }

// place ends with a slash.
func (r *Remote) place() string {
	if r.dir != "" {
		return "file://" + filepath.ToSlash(withoutSymlinks(r.dir)) + "/"
	}
	return "s3://" + strings.TrimSuffix(r.s3.Bucket+"/"+strings.Trim(r.s3.Prefix, "/"), "/") + "/"
}

// withoutSymlinks resolves the part of an absolute path that exists.
func withoutSymlinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(withoutSymlinks(parent), filepath.Base(path))
}
