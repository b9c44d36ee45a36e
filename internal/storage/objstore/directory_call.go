package objstore

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// maxCalls bounds the threads that a hung file system can hold.
	maxCalls = 128
	// stallLimit is how long a call may make no progress. It allows for the sync of a large object.
	stallLimit = time.Minute
)

var errStalled = errors.New("the file system has stopped responding; check its server and its mount")

const copyBufferBytes = 1 << 20

type copyBuffer [copyBufferBytes]byte

var copyBuffers = sync.Pool{New: func() any { return new(copyBuffer) }}

// A call is one operation of a [Directory]. It runs in a goroutine of its own, which the caller can
// abandon, because a system call on a network file system can hang and cannot be canceled.
type call struct {
	// mu is held while the goroutine uses the caller's memory, and never while it is in the directory.
	mu        sync.Mutex
	abandoned bool
	stalled   *time.Timer
}

// borrow runs use, which may touch the caller's memory, unless the caller has given up. It counts
// as progress.
func (c *call) borrow(use func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.abandoned {
		return context.Canceled
	}
	use()
	c.stalled.Reset(stallLimit)
	return nil
}

// proceed reports progress, and fails if the caller has given up.
func (c *call) proceed() error { return c.borrow(func() {}) }

func (c *call) abandon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abandoned = true
	c.stalled.Stop()
}

// run calls work in a goroutine. Unless it returns nil, work may still be running. The result counts
// only if the directory is mounted both before and after.
func (d *Directory) run(ctx context.Context, work func(*call) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c := &call{stalled: time.AfterFunc(stallLimit, func() { cancel(errStalled) })}
	defer c.abandon()
	select {
	case d.slots <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-d.slots }()
		err := d.checkMounted()
		if err == nil {
			err = work(c)
			err = cmp.Or(d.checkMounted(), err)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
