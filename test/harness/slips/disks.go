package slips

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	// detachedSuffix names where the content of a data directory is while its disk is not mounted.
	detachedSuffix = ".unmounted"
	// reserveFile only holds back disk space, and is made again if it is missing.
	reserveFile  = ".moldau_reserve"
	fileBytesMax = 64 << 20
)

// directory is one of a node's log.dirs, or its metadata.log.dir.
type directory struct {
	node int32
	path string
}

func (o *operator) directories(nodes ...int32) []directory {
	var all []directory
	for _, id := range nodes {
		for _, path := range o.dataDirs(id) {
			all = append(all, directory{node: id, path: path})
		}
		if path := o.metadataDirs[id]; path != "" {
			all = append(all, directory{node: id, path: path})
		}
	}
	return all
}

func (o *operator) disk(d directory) vfs.FS {
	disk, _ := o.Disk(d.node)
	return disk
}

// backup has the files of directories, by path.
type backup map[directory]map[string][]byte

// backUp copies directories while their nodes are stopped, and starts these again.
func (o *operator) backUp(ctx context.Context, nodes []int32, dirs []directory) (backup, error) {
	if err := o.halt(nodes...); err != nil {
		return nil, err
	}
	b := make(backup)
	for _, d := range dirs {
		o.Logf("operator: copies %s of node %d", d.path, d.node)
		files, err := readTree(o.disk(d), d.path, func(path string) bool { return filepath.Base(path) != reserveFile })
		if err != nil {
			return nil, err
		}
		b[d] = files
	}
	for _, id := range nodes {
		delete(o.down, id)
	}
	return b, o.settle(ctx)
}

// tamper lets the operator change the disks, and excuses exactly what that destroys.
func (o *operator) tamper(change func() error) error {
	before, err := o.survey()
	if err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	after, err := o.survey()
	if err != nil {
		return err
	}
	o.ledger.tampered(before, after)
	return nil
}

func (o *operator) restore(b backup) error {
	for d, files := range b {
		o.Logf("operator: restores %s of node %d", d.path, d.node)
		o.doubtful[d.node] = true
		if err := replaceTree(o.disk(d), d.path, files); err != nil {
			return err
		}
	}
	return nil
}

func (o *operator) empty(dirs []directory) error {
	for _, d := range dirs {
		o.Logf("operator: wipes %s of node %d", d.path, d.node)
		o.doubtful[d.node] = true
		if err := replaceTree(o.disk(d), d.path, nil); err != nil {
			return err
		}
	}
	return nil
}

// metadataDir returns the directory with a controller's metadata log.
func (o *operator) metadataDir(node int32) directory {
	return directory{node: node, path: cmp.Or(o.metadataDirs[node], o.dataDirs(node)[0])}
}

// replaceMetadata does what a voter advises that cannot use its metadata log.
func (o *operator) replaceMetadata(node int32) error {
	old := o.metadataDir(node)
	disk, root := o.Disk(node)
	o.metadataDirs[node] = filepath.Join(root, fmt.Sprint("metadata-", len(o.outcome.Slips)))
	o.joins[node] = o.joins[node] || o.layout.grown
	o.Logf("operator: removes the metadata log of node %d, and sets metadata.log.dir=%s", node, o.metadataDirs[node])
	return errors.Join(disk.RemoveAll(filepath.Join(old.path, "__cluster_metadata-0")), disk.SyncDir(old.path))
}

// detach leaves empty mount points.
func (o *operator) detach(dirs []directory) error {
	for _, d := range dirs {
		o.Logf("operator: unmounts %s of node %d", d.path, d.node)
		disk := o.disk(d)
		if err := errors.Join(disk.Rename(d.path, d.path+detachedSuffix), replaceTree(disk, d.path, nil)); err != nil {
			return err
		}
	}
	return nil
}

// attach undoes detach.
func (o *operator) attach(dirs []directory) error {
	for _, d := range dirs {
		o.Logf("operator: mounts %s of node %d", d.path, d.node)
		disk := o.disk(d)
		if err := errors.Join(disk.RemoveAll(d.path), disk.Rename(d.path+detachedSuffix, d.path), disk.SyncDir(filepath.Dir(d.path))); err != nil {
			return err
		}
	}
	return nil
}

// readTree returns the wanted files below a path. What a running node removes meanwhile is left out.
func readTree(disk vfs.FS, path string, wanted func(path string) bool) (map[string][]byte, error) {
	files := make(map[string][]byte)
	for todo := []string{path}; len(todo) > 0; todo = todo[1:] {
		path := todo[0]
		info, err := disk.Stat(path)
		var names []string
		switch {
		case err != nil:
		case info.IsDir():
			names, err = disk.List(path)
		case wanted(path):
			files[path], err = vfs.ReadFile(disk, path, fileBytesMax)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, name := range names {
			todo = append(todo, filepath.Join(path, name))
		}
	}
	return files, nil
}

// replaceTree durably gives a directory exactly these files.
func replaceTree(disk vfs.FS, dir string, files map[string][]byte) error {
	if err := errors.Join(disk.RemoveAll(dir), disk.MkdirAll(dir)); err != nil {
		return err
	}
	for path, content := range files {
		parent := filepath.Dir(path)
		if err := errors.Join(disk.MkdirAll(parent), vfs.ReplaceFile(disk, parent, filepath.Base(path), content)); err != nil {
			return err
		}
		for ; strings.HasPrefix(parent, dir); parent = filepath.Dir(parent) {
			if err := disk.SyncDir(parent); err != nil {
				return err
			}
		}
	}
	return errors.Join(disk.SyncDir(dir), disk.SyncDir(filepath.Dir(dir)))
}
