package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

var (
	// ErrCorrupt means that bytes of a log differ from what was written.
	ErrCorrupt = errors.New("damaged log")

	// ErrRemoved means that a file was not opened because its segment has left the log. Its name
	// may belong to another segment by now. It wraps fs.ErrNotExist.
	ErrRemoved = fmt.Errorf("the segment has left the log: %w", fs.ErrNotExist)
)

// IsDamage reports whether err concerns one part of a file, so that the rest may still be readable.
func IsDamage(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, syscall.EIO)
}
