//go:build !linux

package vfs

// ReadAhead does nothing on this system.
type ReadAhead struct{}

// After notes a read of n bytes that ended at off, in a file of the given size.
func (*ReadAhead) After(f File, off, n, size int64) {}
