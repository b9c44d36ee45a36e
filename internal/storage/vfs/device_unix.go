//go:build unix

package vfs

import (
	"io/fs"
	"syscall"
)

// DeviceOf identifies the file system that holds a file. It is 0 for a file in memory.
func DeviceOf(info fs.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(stat.Dev)
	}
	return 0
}
