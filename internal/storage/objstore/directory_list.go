package objstore

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// listBatch is how many files a listing examines before it reports them.
const listBatch = 256

// List implements [Store]. It holds the names of one folder at each level in memory.
func (d *Directory) List(ctx context.Context, prefix string, each func(Object) bool) error {
	if err := checkPrefix(prefix); err != nil {
		return err
	}
	_, err := d.walk(ctx, prefix, each)
	return failed("listing", d.path(prefix), err)
}

// walk lists one folder and those below it, and reports whether each wants more.
func (d *Directory) walk(ctx context.Context, prefix string, each func(Object) bool) (more bool, _ error) {
	var names []string
	err := d.run(ctx, func(*call) (err error) {
		names, err = readFolder(d.path(prefix))
		if isMissing(err) {
			d.refresh(prefix)
			names, err = readFolder(d.path(prefix))
		}
		if isMissing(err) {
			return nil
		}
		return describe(err)
	})
	if err != nil {
		return false, err
	}
	for batch := range slices.Chunk(names, listBatch) {
		objects, err := d.examine(ctx, prefix, batch)
		if err != nil {
			return false, err
		}
		for _, object := range objects {
			if strings.HasSuffix(object.Key, "/") {
				more, err = d.walk(ctx, object.Key, each)
			} else if err = ctx.Err(); err == nil {
				more = each(object)
			}
			if err != nil || !more {
				return false, err
			}
		}
	}
	return true, nil
}

// examine returns the entries for names from readFolder, without the files that are gone.
func (d *Directory) examine(ctx context.Context, prefix string, names []string) ([]Object, error) {
	var objects []Object
	err := d.run(ctx, func(*call) error {
		for _, name := range names {
			info, err := os.Stat(d.path(prefix + name))
			if err == nil {
				objects = append(objects, Object{Key: prefix + name, Size: info.Size()})
			} else if !isMissing(err) {
				return describe(err)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return objects, nil
}

// readFolder returns the names in a folder that can belong to keys, in the order of the keys. Those
// of folders end with a slash.
func readFolder(path string) ([]string, error) {
	entries, err := os.ReadDir(path)
	var names []string
	for _, entry := range entries {
		switch name := entry.Name(); {
		case strings.HasPrefix(name, ".") || name == "lost+found":
		case isFolder(path, entry):
			names = append(names, name+"/")
		default:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

func isFolder(parent string, entry fs.DirEntry) bool {
	if entry.Type()&fs.ModeSymlink == 0 {
		return entry.IsDir()
	}
	info, err := os.Stat(filepath.Join(parent, entry.Name()))
	return err == nil && info.IsDir()
}
