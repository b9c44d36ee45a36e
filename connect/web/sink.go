package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
)

// sink sends within Put, one request at a time, and so has nothing to flush.
type sink struct {
	*endpoint
	task     *connect.SinkTask
	backoff  *httpsink.Backoff
	reporter *reporter

	// These outlast a Put that returns a retriable error, so that the next, which has the same records,
	// neither sends nor rejects one of them again.
	prepared bool
	pending  []item // in the order of the records
	// limit is the most records in a request. It is halved when the server rejects a batch, until the
	// record at fault is alone.
	limit int
}

// An item is a record that is ready to be sent.
type item struct {
	record int // the position in the records of the Put
	url    string
	value  []byte
	delete bool
	err    error // why the record is to be rejected instead, when its turn comes
}

func newSink(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
	e, err := newEndpoint(&task.Connector)
	if err != nil {
		return nil, err
	}
	reporter, err := newReporter(&task.Connector)
	if err != nil {
		return nil, err
	}
	return &sink{endpoint: e, task: task, backoff: httpsink.NewBackoff(task.Config), reporter: reporter}, nil
}

func (s *sink) Put(ctx context.Context, records []connect.Record) (err error) {
	if err := s.reporter.prepare(ctx); err != nil {
		return err
	}
	if !s.prepared {
		s.prepare(records)
	}
	for len(s.pending) > 0 && err == nil {
		if cause := s.pending[0].err; cause != nil {
			err = s.rejectFirst(ctx, records, cause)
		} else {
			err = s.send(ctx, records)
		}
	}
	if !connect.IsRetriable(err) {
		s.prepared, s.pending = false, nil
	}
	return err
}

var errTombstone = errors.New("it is a tombstone; set behavior.on.null.values to delete or ignore")

func (s *sink) prepare(records []connect.Record) {
	s.prepared, s.limit = true, s.task.Config.Int("batch.max.size")
	onTombstone := s.task.Config["behavior.on.null.values"]
	for i := range records {
		r, it := &records[i], item{record: i}
		switch {
		case r.Value.Value != nil:
			it.value, it.err = s.format.encode(r.Value)
		case onTombstone == "delete":
			it.delete = true
		case onTombstone == "fail":
			it.err = errTombstone
		case onTombstone == "log":
			s.task.Logger.Info("skipping a tombstone", "topic", r.Origin.Topic, "partition", r.Origin.Partition, "offset", r.Origin.Offset)
			continue
		default:
			continue
		}
		if it.err == nil {
			it.url, it.err = s.url.expand(r)
		}
		s.pending = append(s.pending, it)
	}
}

// nextRequest returns the request for the first n pending items.
func (s *sink) nextRequest() (method, contentType string, body []byte, n int) {
	first, f := s.pending[0], s.format
	if first.delete {
		return http.MethodDelete, "", nil, 1
	}
	body = append([]byte(f.prefix), first.value...)
	room := s.task.Config.Int("batch.max.bytes") - len(f.separator) - len(f.suffix)
	for n = 1; n < min(s.limit, len(s.pending)); n++ {
		it := s.pending[n]
		if it.err != nil || it.delete || it.url != first.url || len(body)+len(it.value) > room {
			break
		}
		body = append(append(body, f.separator...), it.value...)
	}
	return s.task.Config["request.method"], f.contentType, append(body, f.suffix...), n
}

// send makes one request, and removes the items that it settles.
func (s *sink) send(ctx context.Context, records []connect.Record) error {
	if err := s.backoff.Wait(ctx); err != nil {
		return err
	}
	method, contentType, body, n := s.nextRequest()
	resp, err := s.client.Do(ctx, method, s.pending[0].url, contentType, body)
	switch {
	case err != nil:
		return s.backoff.Failed(err, 0)
	case resp.OK(), method == http.MethodDelete && (resp.Status == http.StatusNotFound || resp.Status == http.StatusGone):
		s.backoff.Progressed()
		sent := s.pending[:n]
		s.pending = s.pending[n:]
		return s.reporter.report(ctx, delivered, resp, records, sent)
	case slices.ContainsFunc(s.retried, func(r [2]int) bool { return r[0] <= resp.Status && resp.Status <= r[1] }):
		return s.backoff.Failed(resp.Err(), resp.RetryAfter)
	case resp.Status < http.StatusBadRequest:
		return resp.Err()
	case s.blamesConfig(resp.Status):
		return fmt.Errorf("%w; check http.api.url, request.method, the headers and the credentials", resp.Err())
	case n > 1:
		s.limit = n / 2
		return nil
	}
	s.backoff.Progressed()
	s.limit = s.task.Config.Int("batch.max.size")
	if err := s.reporter.report(ctx, refused, resp, records, s.pending[:1]); err != nil {
		return err
	}
	return s.rejectFirst(ctx, records, resp.Err())
}

// blamesConfig reports whether every record would get this status. The task then fails, rather than
// move a whole topic to the dead letters.
func (s *sink) blamesConfig(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusNotAcceptable,
		http.StatusProxyAuthRequired, http.StatusUnsupportedMediaType:
		return true
	case http.StatusNotFound, http.StatusGone:
		return !s.url.has(keyVariable)
	}
	return false
}

func (s *sink) rejectFirst(ctx context.Context, records []connect.Record, cause error) error {
	if err := s.task.Reject(ctx, &records[s.pending[0].record], cause); err != nil {
		return err
	}
	s.pending = s.pending[1:]
	return nil
}

func (s *sink) Flush(context.Context) error { return nil }

func (s *sink) Close() error {
	s.client.Close()
	s.reporter.close()
	return nil
}
