package web

import (
	"context"
	"net"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/httpserver"
)

// pollWait is how long Poll waits for a first request.
const pollWait = 100 * time.Millisecond

// webhook passes requests from the goroutines of its server to Poll, and their outcomes back.
type webhook struct {
	cfg    connect.Config
	server *httpserver.Server
	// slots has an element for each request from before its body is read until its record is settled,
	// even if the sender has left by then. That bounds the memory while the brokers are down.
	slots chan struct{}
	// queue has the capacity of slots, so a send never blocks.
	queue  chan *delivery
	closed chan struct{}
}

// A delivery is a request's record on its way to the topic.
type delivery struct {
	record    connect.Record
	abandoned <-chan struct{} // closed when nobody waits for the outcome
	outcome   chan *refusal   // gets one value, nil if the record is stored
}

func newWebhook(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
	cfg := task.Config
	if err := checkWebhook(cfg); err != nil {
		return nil, err
	}
	if task.DryRun {
		return idle{}, nil
	}
	l, err := listen(&task.Connector)
	if err != nil {
		return nil, err
	}
	if address, ok := l.Addr().(*net.TCPAddr); ok && !address.IP.IsLoopback() && cfg["auth.token"]+cfg["auth.hmac.secret"] == "" {
		task.Logger.Warn("everyone who can reach the webhook can write to its topic; set auth.token or auth.hmac.secret", "address", address)
	}
	n := cfg.Int("max.waiting.requests")
	w := &webhook{cfg: cfg, slots: make(chan struct{}, n), queue: make(chan *delivery, n), closed: make(chan struct{})}
	w.server, err = httpserver.Start(l, httpserver.SameSite(w, cfg.List(hostsSetting), hostsSetting), httpserver.Config{Logger: task.Logger})
	if err != nil {
		return nil, err
	}
	task.Logger.Info("webhook is listening", "address", l.Addr())
	return w, nil
}

func (w *webhook) Poll(ctx context.Context) (batch connect.Batch, err error) {
	var taken []*delivery
	select {
	case d := <-w.queue:
		taken = append(taken, d)
	case err = <-w.server.Failed():
	case <-time.After(pollWait):
	case <-ctx.Done():
	}
	for range len(w.queue) {
		taken = append(taken, <-w.queue)
	}
	var outcomes []chan *refusal
	for _, d := range taken {
		select {
		case <-d.abandoned: // its sender has not seen success, and will send it again
			<-w.slots
		default:
			batch.Records, outcomes = append(batch.Records, d.record), append(outcomes, d.outcome)
		}
	}
	if len(outcomes) > 0 {
		batch.Done = func(receipt connect.Receipt) { w.settle(outcomes, receipt) }
	}
	return batch, err
}

func (w *webhook) settle(outcomes []chan *refusal, receipt connect.Receipt) {
	for i, outcome := range outcomes {
		<-w.slots
		switch {
		case receipt.Err != nil:
			outcome <- notAcknowledged
		case receipt.Offsets[i] < 0:
			outcome <- notWritten
		default:
			outcome <- nil
		}
	}
}

func (w *webhook) Close() error {
	close(w.closed)
	return w.server.Stop(context.Background())
}

// idle is the source of a dry run. It does not listen, because it would take requests and the port
// from the connector's task.
type idle struct{}

func (idle) Poll(ctx context.Context) (connect.Batch, error) {
	select {
	case <-time.After(pollWait):
	case <-ctx.Done():
	}
	return connect.Batch{}, nil
}

func (idle) Close() error { return nil }
