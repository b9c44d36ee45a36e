//go:build !linux

package objstore

import (
	"io"
	"os"
)

func newUncachedWriter(file *os.File) io.Writer { return file }
