package objstore

import (
	"context"
	"os"
	"path"
	"slices"
	"syscall"
)

// Delete implements [Store]. It also removes the folders that become empty.
func (d *Directory) Delete(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	keys = slices.Sorted(slices.Values(keys))
	err := d.run(ctx, func(c *call) error {
		for i, key := range keys {
			if err := c.proceed(); err != nil {
				return err
			}
			if err := os.Remove(d.path(key)); err != nil && !isMissing(err) {
				return describe(err)
			}
			if i+1 < len(keys) && path.Dir(keys[i+1]) == path.Dir(key) {
				continue
			}
			if err := d.prune(key); err != nil {
				return describe(err)
			}
		}
		return nil
	})
	return failed("deleting from", d.root, err)
}

// prune removes the empty folders of a deleted key, and makes the deletion durable.
func (d *Directory) prune(key string) error {
	folders := d.foldersOf(key)
	deepest := len(folders) - 1
	for ; deepest > 0; deepest-- {
		// Unlike os.Remove, this cannot remove a file or a symbolic link.
		if err := syscall.Rmdir(folders[deepest]); err != nil && !isMissing(err) {
			break
		}
	}
	return syncFolder(folders[deepest])
}
