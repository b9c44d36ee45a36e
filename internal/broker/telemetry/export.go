package telemetry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/server"
)

const (
	exportLanes            = 8
	exportTimeout          = 10 * time.Second
	exportAttempts         = 7 // with pauses of 1 s to 32 s
	exportResponseBytesMax = 64 << 10
)

// An exporter sends pushes to an OTLP/HTTP endpoint. Each is a request of its own, so that one
// which the endpoint rejects does not take other clients' with it.
type exporter struct {
	cfg        config.Telemetry
	transport  http.RoundTripper // used directly: a redirect would take the credentials elsewhere
	logger     *slog.Logger
	logLimiter server.LogLimiter

	lanes       [exportLanes]chan []byte // a client keeps to one, so its pushes arrive in order
	queuedBytes atomic.Int64             // in the lanes, and being sent

	sent, failed, dropped atomic.Uint64
	failing               atomic.Bool
}

func newExporter(cfg config.Telemetry, logger *slog.Logger) *exporter {
	e := &exporter{cfg: cfg, logger: logger}
	e.transport = sockets.ForHTTP(&http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: exportLanes, IdleConnTimeout: time.Minute})
	for i := range e.lanes {
		e.lanes[i] = make(chan []byte, exportQueueLength/exportLanes)
	}
	return e
}

// Export sends pushes to the OTLP endpoint until ctx ends. It returns at once if there is none.
func (r *Receiver) Export(ctx context.Context) {
	e := r.exporter
	if e == nil {
		return
	}
	var running sync.WaitGroup
	for _, lane := range e.lanes {
		running.Go(func() { e.drain(ctx, lane) })
	}
	running.Wait()
	(&http.Client{Transport: e.transport}).CloseIdleConnections()
	if left := e.queuedBytes.Load(); left > 0 {
		e.logger.Warn("stopping before all client metrics were sent to telemetry.otlp.endpoint", "bytes", left)
	}
}

// enqueue never waits for the endpoint.
func (e *exporter) enqueue(p *push) {
	body := exportBody(p)
	p.work += len(body)
	if e.queuedBytes.Add(int64(cap(body))) <= exportQueueBytesMax {
		select {
		case e.lanes[p.session.instance[15]%exportLanes] <- body:
			return
		default:
		}
	}
	e.queuedBytes.Add(-int64(cap(body)))
	e.dropped.Add(1)
	p.unexported = true
}

func (e *exporter) drain(ctx context.Context, lane <-chan []byte) {
	for {
		select {
		case <-ctx.Done():
			return
		case body := <-lane:
			switch {
			case e.deliver(ctx, body):
				e.sent.Add(1)
			case ctx.Err() != nil:
				return
			default:
				e.failed.Add(1)
			}
			e.queuedBytes.Add(-int64(cap(body)))
		}
	}
}

func (e *exporter) deliver(ctx context.Context, body []byte) (ok bool) {
	for attempt := 1; ; attempt++ {
		again, err := e.post(ctx, body)
		e.failing.Store(err != nil)
		if err != nil && ctx.Err() == nil && !e.logLimiter.Suppress("export") {
			e.logger.Warn("cannot send client metrics to telemetry.otlp.endpoint", "err", err)
		}
		if !again || attempt == exportAttempts {
			return err == nil
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(time.Second << (attempt - 1)):
		}
	}
}

// post sets again only if the endpoint cannot have taken the body, since increases must not count twice.
func (e *exporter) post(ctx context.Context, body []byte) (again bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.cfg.Endpoint, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	for name, value := range e.cfg.Headers {
		req.Header.Set(name, value)
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	resp, err := e.transport.RoundTrip(req)
	if err != nil {
		failed, ok := errors.AsType[*net.OpError](err)
		return ok && failed.Op == "dial", err
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(resp.Body, exportResponseBytesMax)) // the status decides
	if status := resp.StatusCode; status/100 != 2 {
		return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable, fmt.Errorf("status %d: %.200q", status, answer)
	}
	if count, why := rejectedPoints(answer); count > 0 {
		return false, fmt.Errorf("it rejected %d data points: %.200q", count, why)
	}
	return false, nil
}
