package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	// fetchWait is how long the source may hold a fetch that finds nothing.
	fetchWait = 500 * time.Millisecond
	// A lane's fetches grow between these sizes while they are full and take less than fetchQuick, and shrink if
	// they take more than fetchSlow. So a long round trip is filled, and a thin line does not time out.
	fetchBytesMin = 1 << 20
	fetchBytesMax = 32 << 20
	fetchQuick    = time.Second
	fetchSlow     = 4 * time.Second
	// fetchMemory bounds the sizes of all lanes of a link together, unless each is at the minimum.
	fetchMemory = 256 << 20
)

// laneID names one connection to a broker of the source.
type laneID struct {
	broker int32
	index  int
}

// A lane fetches over one connection, one request at a time.
type lane struct {
	copier *Copier
	broker int32
	client *kgo.Client
	ctx    context.Context
	cancel context.CancelFunc
	parts  atomic.Pointer[[]*part]
	wake   chan struct{} // has a token if parts may have changed

	// These belong to run.
	session session
	size    int32
	fetched []fetched
}

func (l *lane) assign(parts []*part) {
	l.parts.Store(&parts)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *lane) run() {
	for l.ctx.Err() == nil {
		allowed, throttled := l.copier.limiter.Allow(time.Now())
		if throttled > 0 {
			kclient.Sleep(l.ctx, throttled)
			continue
		}
		wait := l.prepare()
		if len(l.fetched) > 0 {
			l.fetch(min(allowed, l.size), wait)
			continue
		}
		select {
		case <-l.wake:
		case <-time.After(wait):
		case <-l.ctx.Done():
		}
	}
}

// prepare sets l.fetched, and returns how long a fetch may wait without delaying the other parts.
func (l *lane) prepare() time.Duration {
	l.fetched = l.fetched[:0]
	wait := fetchWait
	parts := l.parts.Load()
	if parts == nil {
		return wait
	}
	now := time.Now()
	for _, p := range *parts {
		f, soon, problem := p.prepare(l, now)
		if problem != nil {
			l.copier.fail(p, problem)
		}
		if f.part != nil {
			l.fetched = append(l.fetched, f)
		} else if soon > 0 {
			wait = min(wait, soon)
		}
	}
	return wait
}

func (l *lane) fetch(maxBytes int32, wait time.Duration) {
	req := l.session.request(l.fetched, l.size)
	req.MaxWaitMillis = int32(max(1, wait.Milliseconds()))
	req.MinBytes = 1
	req.MaxBytes = maxBytes
	sent := time.Now()
	raw, err := l.client.Broker(int(l.broker)).Request(l.ctx, req)
	var resp *kmsg.FetchResponse
	if err == nil {
		resp = raw.(*kmsg.FetchResponse)
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case errors.Is(err, kerr.FetchSessionIDNotFound), errors.Is(err, kerr.InvalidFetchSessionEpoch):
		l.session = session{}
		l.rewindAll() // the source may have restarted
	case err != nil:
		l.failAll(fmt.Errorf("broker %d of the source does not respond: %w", l.broker, err))
	default:
		l.session.succeeded(resp.SessionID)
		took := time.Since(sent)
		received := l.applyResponse(resp, sent)
		l.copier.limiter.Record(received)
		l.resize(received, took)
	}
}

func (l *lane) rewindAll() {
	for i := range l.fetched {
		l.fetched[i].part.backOff(&l.fetched[i])
	}
}

func (l *lane) failAll(problem error) {
	if l.ctx.Err() != nil {
		return
	}
	l.session.reset()
	l.size = fetchBytesMin
	l.rewindAll()
	for i := range l.fetched {
		l.copier.fail(l.fetched[i].part, problem)
	}
	l.client.ForceMetadataRefresh() // the broker may have a new address
	l.copier.wakeRouter()
}

func (l *lane) resize(received int, took time.Duration) {
	size := int64(l.size)
	switch {
	case took > fetchSlow:
		size /= 2
	case took < fetchQuick && int64(received) >= size/2:
		size *= 2
	}
	share := fetchMemory / cmp.Or(l.copier.lanesOpen.Load(), 1)
	l.size = int32(max(fetchBytesMin, min(size, fetchBytesMax, share)))
}
