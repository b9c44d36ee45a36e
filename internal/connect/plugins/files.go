package plugins

import (
	"fmt"
	"os"
	"path/filepath"
)

// OpenFile opens a file for a connector, if the worker allows its directory. A symbolic link cannot
// lead out of an allowed directory.
func (l *Loader) OpenFile(name string, flag int, perm os.FileMode) (*os.File, error) {
	allowed := l.Worker.List(AllowedPathsSetting)
	if len(allowed) == 0 {
		return os.OpenFile(name, flag, perm)
	}
	path, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	for _, dir := range allowed {
		if rel, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(rel) {
			return openInRoot(dir, rel, flag, perm)
		}
	}
	return nil, fmt.Errorf("%s is outside the directories of the worker's %s: %w", name, AllowedPathsSetting, os.ErrPermission)
}

func openInRoot(dir, name string, flag int, perm os.FileMode) (*os.File, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	f, err := root.OpenFile(name, flag, perm)
	if e, ok := err.(*os.PathError); ok {
		e.Path = filepath.Join(dir, name)
	}
	return f, err
}
