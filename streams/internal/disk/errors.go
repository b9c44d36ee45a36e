package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

// ErrDamaged says that files of the database are missing or do not have the content that was
// written. [DB.Wipe] makes the DB usable again.
var ErrDamaged = errors.New("local state is damaged")

var (
	errClosed  = errors.New("local state is closed")
	errWiped   = errors.New("local state was wiped")
	errDropped = errors.New("the partition was dropped from local state")
)

// classify separates damage, which a wipe repairs, from failures of the system, such as a full disk
// or a lack of file descriptors, after which the state is still good. Pebble marks only some damage
// as corruption, so it is the failures of the system that are recognized.
func classify(dir string, err error) error {
	errno, ok := errors.AsType[syscall.Errno](err)
	if ok && !isNotExist(errno) && errno != syscall.ENOTDIR && errno != syscall.EISDIR {
		return unusable(dir, err)
	}
	return fmt.Errorf("%w in %s: %w", ErrDamaged, dir, err)
}

func unusable(dir string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("the disk of state directory %s is full: %w; free some space or set another StateDir, and restart", dir, err)
	}
	return fmt.Errorf("cannot use state directory %s: %w; fix that or set another StateDir, and restart", dir, err)
}

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

func panicError(recovered any) error {
	if err, ok := recovered.(error); ok {
		return fmt.Errorf("pebble panicked: %w", err)
	}
	return fmt.Errorf("pebble panicked: %v", recovered)
}
