package queuecmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	// shareFetchWait is short, because a worker asks one broker at a time.
	shareFetchWait = 100 * time.Millisecond
	// Locks are renewed after a third of their duration, within these bounds. The upper one also keeps
	// the client from closing the connection as idle, which would release the records.
	renewalMin, renewalMax = 100 * time.Millisecond, 5 * time.Second
	// workerFetchBytes and workerPartitionBytes are the client's defaults.
	workerFetchBytes, workerPartitionBytes = 50 << 20, 1 << 20
	// A worker pauses after a poll that has only errors, and repeats a warning of them this seldom.
	fetchErrorPause, fetchWarningPause = time.Second, time.Minute
)

// A queueWorker is one member of a share group. It acknowledges all that it has polled before it
// polls again.
type queueWorker struct {
	*queueConsumer
	client   *kgo.Client
	abandon  context.CancelFunc // fails the client's requests
	warnedAt time.Time          // of the last error that is retried

	mu struct {
		sync.Mutex
		client *kgo.Client // for the hooks
		// held are the records that are locked for this member. The client fetches only during a poll,
		// but a fetch may begin as a poll ends. A broker of 0.2.0 gives that one records too.
		held    map[*kgo.Record]bool
		renewal time.Duration
	}
}

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered. Until the next poll the client asks for
// no bytes, so that no record waits behind this one while another worker is idle.
func (w *queueWorker) OnFetchRecordBuffered(r *kgo.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.held[r] = true
	w.mu.client.UpdateFetchMaxBytes(0, 0)
	w.mu.renewal = min(max(time.Until(r.AcquisitionDeadline())/3, renewalMin), renewalMax)
}

// OnNewClient implements kgo.HookNewClient. The client may fetch before dial has returned it.
func (w *queueWorker) OnNewClient(client *kgo.Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.client, w.mu.held, w.mu.renewal = client, make(map[*kgo.Record]bool), renewalMax
}

// run handles records until ctx is cancelled. The caller must then call leave.
func (w *queueWorker) run(ctx context.Context) error {
	for {
		if err := w.consume(w.watch.untilChange(ctx)); err != nil || ctx.Err() != nil {
			return err
		}
		w.leave()
	}
}

// consume joins the group with a new client, and handles records until ctx is cancelled.
func (w *queueWorker) consume(ctx context.Context) (err error) {
	var lifetime context.Context
	lifetime, w.abandon = context.WithCancel(context.WithoutCancel(ctx))
	w.client, err = w.conn.Dial(ctx, append(kclient.ShareConsumer(),
		kgo.WithContext(lifetime), kgo.WithHooks(w), kgo.ShareGroup(w.queue), kgo.ConsumeTopics(w.topics...),
		kgo.ShareMaxRecords(w.atOnce), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(shareFetchWait), kgo.ShareAckCallback(w.acknowledged),
		kgo.BrokerMaxReadBytes(remote.MaxBatchBytes))...)
	if err != nil && ctx.Err() != nil {
		return nil
	}
	for err == nil && ctx.Err() == nil {
		w.client.UpdateFetchMaxBytes(workerFetchBytes, workerPartitionBytes)
		fetches := w.client.PollFetches(ctx)
		if records := fetches.Records(); len(records) > 0 {
			if ctx.Err() != nil || !w.take(len(records)) {
				return nil // leaving releases them
			}
			err = w.process(records)
		}
		err = errors.Join(err, w.fetchError(fetches))
		if err == nil && fetches.NumRecords() == 0 && fetches.Err() != nil {
			kclient.Sleep(ctx, fetchErrorPause) // the loop ends with ctx
		}
	}
	return err
}

// take counts deliveries, and reports whether they are within --count.
func (w *queueWorker) take(n int) bool {
	taken, limit := w.taken.Add(int64(n)), w.flags.count
	if limit > 0 && taken >= limit {
		w.stop()
	}
	return limit == 0 || taken <= limit
}

// process handles and acknowledges records. After an error they stay locked until the worker leaves.
func (w *queueWorker) process(records []*kgo.Record) error {
	handled := make(chan struct{})
	var renewing sync.WaitGroup
	renewing.Go(func() { w.renewUntil(handled) })
	done, err := w.handle(records)
	close(handled)
	renewing.Wait()
	if err != nil {
		return err
	}
	status := kgo.AckRelease
	if done {
		status = kgo.AckAccept
	}
	w.mu.Lock()
	for _, r := range records {
		delete(w.mu.held, r)
	}
	w.mu.Unlock()
	w.acknowledge(status, records)
	return nil
}

func (w *queueWorker) renewUntil(handled <-chan struct{}) {
	for {
		w.mu.Lock()
		pause := w.mu.renewal
		w.mu.Unlock()
		select {
		case <-handled:
			return
		case <-time.After(pause):
		}
		w.mu.Lock()
		held := slices.Collect(maps.Keys(w.mu.held))
		w.mu.Unlock()
		w.acknowledge(kgo.AckRenew, held)
	}
}

// acknowledge waits for the broker's response, which goes to acknowledged.
func (w *queueWorker) acknowledge(status kgo.AckStatus, records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(context.Background(), w.conn.Timeout)
	defer cancel()
	w.client.MarkAcks(status, records...)
	if w.client.FlushAcks(ctx) != nil {
		w.env.Warn(fmt.Sprintf("an acknowledgement was not confirmed within %v, so its records may be delivered again", w.conn.Timeout))
	}
}

func (w *queueWorker) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	for _, r := range results {
		if r.Err != nil {
			w.env.Warn(fmt.Sprintf("acknowledging or renewing records of %s-%d failed (%s), so they may be delivered again", r.Topic, r.Partition, admin.ErrorName(r.Err)))
		}
	}
}

// fetchError returns the first error of a poll that the client will not get over.
func (w *queueWorker) fetchError(fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		session, _ := errors.AsType[*kgo.ErrGroupSession](e.Err)
		switch {
		case errors.Is(e.Err, context.Canceled):
		case kerr.IsRetriable(e.Err):
			if time.Since(w.warnedAt) >= fetchWarningPause {
				w.warnedAt = time.Now()
				w.env.Warn(fmt.Sprintf("reading queue %q: %s; retrying", w.queue, admin.ErrorName(e.Err)))
			}
		case session != nil:
			return fmt.Errorf("cannot join queue %q: %w", w.queue, session.Err)
		default:
			return fmt.Errorf("reading %s-%d: %w", e.Topic, e.Partition, kclient.Explain(e.Err))
		}
	}
	return nil
}

// leave releases the records that are not acknowledged, and leaves the group.
func (w *queueWorker) leave() {
	defer w.abandon()
	if w.client != nil {
		defer time.AfterFunc(w.conn.Timeout, w.abandon).Stop()
		w.client.Close()
	}
}
