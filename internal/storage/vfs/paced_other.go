//go:build !linux

package vfs

// Paced is OS. Only Linux paces write-back and removals.
var Paced = OS
