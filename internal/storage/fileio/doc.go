// Package fileio holds the file operations that the storage packages share, and the errors that
// separate a damaged file from a failed disk.
//
// The difference decides how much goes offline. ErrDamaged and ErrUnreadable concern one file: the
// caller rebuilds it or takes one log offline. Any other error may mean that the whole data
// directory is unreliable.
package fileio
