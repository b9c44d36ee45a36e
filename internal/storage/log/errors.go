package log

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/storage/segment"
)

var (

	// ErrCorruptBelowRecovery means that synced data below the recovery point is damaged. Such a
	// log is never truncated to fit. It must be restored from a backup or another replica.
	ErrCorruptBelowRecovery = fmt.Errorf("%w below the recovery point", segment.ErrCorrupt)

	// ErrOutOfOrder means that batches from the leader do not continue the follower's log.
	ErrOutOfOrder = errors.New("batches do not continue the log")

	errDiskFull = fmt.Errorf("the disk is full: %w: %w", kerr.KafkaStorageError, syscall.ENOSPC)

	errLogClosed = fmt.Errorf("the log is closed or deleted: %w", kerr.KafkaStorageError)
)

// offline holds the reason why a log rejects all operations.
type offline struct{ err error }

// Err returns nil while the log is online. Otherwise it returns the cause, which wraps
// kerr.KafkaStorageError.
func (l *Log) Err() error {
	if o := l.offline.Load(); o != nil {
		return o.err
	}
	return nil
}

// fail takes the log offline and returns the first cause. It may be called with mu held.
func (l *Log) fail(cause error) error {
	if !errors.Is(cause, kerr.KafkaStorageError) {
		cause = fmt.Errorf("log %s is offline: %w: %w", l.tp, kerr.KafkaStorageError, cause)
	}
	l.offline.CompareAndSwap(nil, &offline{err: cause})
	l.wakeSyncWaiters()
	return l.Err()
}

// ioError handles a failed operation on the log's files, and returns the error for the caller.
// Running out of disk space or descriptors fails only that operation, and corruption takes only
// this log offline. Any other error takes the data directory offline, because its content can no
// longer be trusted.
func (l *Log) ioError(doing string, err error) error {
	if isExhausted(err) {
		if l.env.onNoSpace != nil && !isOutOfDescriptors(err) {
			l.env.onNoSpace(err)
		}
		return fmt.Errorf("%s of %s: %w: %w", doing, l.tp, kerr.KafkaStorageError, err)
	}
	if l.isClosed() {
		return l.Err()
	}
	if errors.Is(err, segment.ErrCorrupt) {
		return l.failDamaged(err)
	}
	return l.failWithDir(fmt.Errorf("%s: %w", doing, err))
}

// failWithDir takes the log and its data directory offline.
func (l *Log) failWithDir(cause error) error {
	err := l.fail(cause)
	if l.env.failDir != nil {
		l.env.failDir(l.root, err)
	}
	return err
}

// failDamaged takes only this log offline, and reports the damage to the store.
func (l *Log) failDamaged(cause error) error {
	err := l.fail(cause)
	if l.env.damaged != nil && !l.isClosed() {
		l.env.damaged(l, err)
	}
	return err
}

// TakeOffline takes the log offline because of damage that did not make an operation fail, such as
// damage that the cleaner found.
func (l *Log) TakeOffline(cause error) {
	_ = l.fail(cause) // the caller already has the cause
}

// isClosed reports whether the log was closed or deleted. Its files may have moved since, so their
// errors say nothing about the disk.
func (l *Log) isClosed() bool { return errors.Is(l.Err(), errLogClosed) }

// isExhausted reports whether err is a temporary lack of disk space, quota or file descriptors.
func isExhausted(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || isOutOfDescriptors(err)
}

// isOutOfDescriptors reports whether a file could not be opened because too many are open. No other
// operation fails with these errors.
func isOutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// retryForDescriptor runs a step that must not be abandoned, and retries it while it fails for lack
// of file descriptors. It gives up after waitMax, or once cancelled returns true.
func retryForDescriptor(waitMax time.Duration, cancelled func() bool, do func() error) error {
	for began := time.Now(); ; {
		err := do()
		if !isOutOfDescriptors(err) || cancelled() || time.Since(began) > waitMax {
			return err
		}
		time.Sleep(syncRetry)
	}
}
