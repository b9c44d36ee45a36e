//go:build !linux

package vfs

// Paced returns OS. Only Linux paces write-back and removals.
func Paced(urgentDir string) FS { return OS }
