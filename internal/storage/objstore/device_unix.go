//go:build unix

package objstore

import (
	"io/fs"
	"syscall"
)

// deviceOf identifies the file system that holds a file.
func deviceOf(info fs.FileInfo) uint64 { return uint64(info.Sys().(*syscall.Stat_t).Dev) }
