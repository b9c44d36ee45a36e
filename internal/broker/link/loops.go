package link

import (
	"context"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/client/kclient"
)

// pausePerRound keeps a task that has much to do to a fifth of the time, which protects the source. A round that
// has only waited for a timeout must not put the next one off for long.
const (
	pausePerRound = 4
	pauseMax      = 30 * time.Second
)

// A task is work that is repeated.
type task struct {
	interval time.Duration
	round    func(context.Context)
}

// loops runs each task on a goroutine of its own, while it is enabled and no command holds it.
type loops struct {
	tasks   []task // fixed before the first call
	running sync.WaitGroup

	mu struct {
		chanlock.Mutex // held while the goroutines end, so a round must not take it
		enabled        bool
		holds          int
		cancel         context.CancelFunc // nil unless they run
	}
}

func (l *loops) setEnabled(enabled bool) {
	l.change(func() { l.mu.enabled = enabled })
}

// hold cancels the rounds and waits for them. None begins before release is called.
func (l *loops) hold() (release func()) {
	l.change(func() { l.mu.holds++ })
	return func() { l.change(func() { l.mu.holds-- }) }
}

func (l *loops) change(edit func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	edit()
	switch wanted := l.mu.enabled && l.mu.holds == 0; {
	case wanted && l.mu.cancel == nil:
		var ctx context.Context
		ctx, l.mu.cancel = context.WithCancel(context.Background())
		for _, t := range l.tasks {
			l.running.Go(func() { t.repeat(ctx) })
		}
	case !wanted && l.mu.cancel != nil:
		l.mu.cancel()
		l.mu.cancel = nil
		l.running.Wait()
	}
}

func (t task) repeat(ctx context.Context) {
	for {
		began := time.Now()
		t.round(ctx)
		if !kclient.Sleep(ctx, max(t.interval, min(pausePerRound*time.Since(began), pauseMax))) {
			return
		}
	}
}
