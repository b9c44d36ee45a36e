package s3client

import (
	"context"
	"errors"
	"io"
	"time"
)

var errStalled = errors.New("the server has stopped responding")

// A watchdog cancels a request that makes no progress.
type watchdog struct {
	ctx    context.Context // for the request
	cancel context.CancelCauseFunc
	timer  *time.Timer
	limit  time.Duration
}

func watch(ctx context.Context, limit time.Duration) *watchdog {
	w := &watchdog{limit: limit}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.timer = time.AfterFunc(limit, func() { w.cancel(errStalled) })
	return w
}

// pause stops the clock until the next progress.
func (w *watchdog) pause() { w.timer.Stop() }

func (w *watchdog) progress() { w.timer.Reset(w.limit) }

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// explain replaces an error that results from a cancellation with its cause.
func (w *watchdog) explain(err error) error {
	if err != nil && w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	return err
}

// A watchedReader reports each read as progress.
type watchedReader struct {
	from io.Reader
	dog  *watchdog
}

func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.dog.progress()
	return n, err
}
