package vfs

import "io/fs"

// DeviceOf is the same for all files: a drive that is disconnected leaves no empty directory.
func DeviceOf(fs.FileInfo) uint64 { return 0 }
