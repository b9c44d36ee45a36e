package objstore

import "io/fs"

// deviceOf is the same for all files: a drive that is disconnected leaves no empty directory.
func deviceOf(fs.FileInfo) uint64 { return 0 }
