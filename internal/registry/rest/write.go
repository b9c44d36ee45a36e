package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/registry/election"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/registry/store"
)

const (
	// forwardedHeader marks a request that must not be forwarded again. It grants nothing.
	forwardedHeader = "X-Moldau-Forwarded"
	// previewTimeout bounds catching up before a preview.
	previewTimeout = 2 * time.Second
)

// write runs a route that may change something. Most such requests repeat a registration or are
// rejected, so it first previews the route, which needs neither the writer nor a turn to write.
func (r *request) write(route route) (any, error) {
	ctx, cancel := context.WithTimeout(r.ctx, previewTimeout)
	current := r.Store.CatchUp(ctx) == nil
	cancel()
	result, err := r.run(route, r.Store.State())
	// While the brokers are down, producers can still register what is registered.
	if (err != nil || len(r.records) == 0) && (current || err == nil && route.method == http.MethodPost) {
		return result, err
	}
	for {
		w, term := r.Member.Writer()
		switch {
		case r.Member.Is(w):
			result, err = r.commit(route)
		case w.URL == "" || r.http.Header.Get(forwardedHeader) != "":
			err = fmt.Errorf("%w: the instances have not agreed on a writer", store.ErrNotWritten)
		default:
			result, err = r.forward(w, term)
		}
		// A deletion that is repeated would fail, or delete the next "latest".
		again := errors.Is(err, store.ErrNotWritten) || errors.Is(err, store.ErrUncertain) && route.method != http.MethodDelete
		if !again || r.http.Header.Get(forwardedHeader) != "" || !r.pause(term) {
			return result, classify(err)
		}
	}
}

// pause waits for another writer, but not long: the same one may succeed now. A writer that was fenced
// learns meanwhile that it is deposed. It reports whether the request has time left.
func (r *request) pause(term context.Context) bool {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	defer context.AfterFunc(term, cancel)()
	kclient.Sleep(ctx, 2*election.HeartbeatInterval)
	return r.ctx.Err() == nil
}

// classify gives the two outcomes of a failed write their codes, which forward reads back.
func classify(err error) error {
	switch {
	case errors.Is(err, store.ErrNotWritten):
		return state.NoWriter.Errorf("%v", err)
	case errors.Is(err, store.ErrUncertain):
		return state.ForwardingFailed.Errorf("%v", err)
	}
	return err
}

func (r *request) commit(route route) (result any, err error) {
	err = r.Store.Write(r.ctx, func(s *state.State) (_ []state.Record, err error) {
		result, err = r.run(route, s)
		return r.records, err
	})
	if err == nil && len(r.records) > 0 {
		attrs := []any{"method", r.http.Method, "path", r.http.URL.Path, "address", r.http.RemoteAddr}
		if r.caller != nil {
			attrs = append(attrs, "user", r.caller.Name)
		}
		r.api.Logger.Info("changed the registry", attrs...)
	}
	return result, err
}

// forward sends the request to the writer, with the caller's credentials, and gives up when the writer's
// term ends. It returns once this instance has read the change.
func (r *request) forward(w election.Writer, term context.Context) (any, error) {
	if r.api.Encrypted && !strings.HasPrefix(w.URL, "https://") {
		return nil, state.ForwardingFailed.Errorf("the writer %s does not use HTTPS; give all instances a certificate", w.URL)
	}
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	defer context.AfterFunc(term, cancel)()
	var connected atomic.Bool
	resp, err := r.send(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}), w.URL)
	if election.Gone(err) {
		r.Member.Evict(r.ctx, w, err)
	}
	var rejection state.Error
	if err == nil && resp.status >= http.StatusInternalServerError {
		_ = json.Unmarshal(resp.body, &rejection)
	}
	switch {
	case err != nil && connected.Load():
		return nil, fmt.Errorf("%w: forwarding to the writer %s: %w", store.ErrUncertain, w.URL, err)
	case err != nil:
		return nil, fmt.Errorf("%w: forwarding to the writer %s: %w", store.ErrNotWritten, w.URL, err)
	case rejection.Code == state.ForwardingFailed:
		return nil, fmt.Errorf("%w: the writer %s reports: %s", store.ErrUncertain, w.URL, rejection.Message)
	case rejection.Code == state.NoWriter || rejection.Code == state.Unavailable:
		return nil, fmt.Errorf("%w: the writer %s reports: %s", store.ErrNotWritten, w.URL, rejection.Message)
	case resp.status < http.StatusMultipleChoices:
		if err := r.Store.CatchUp(r.ctx); err != nil {
			r.api.Logger.Warn("cannot read a change that the writer has made", "err", err)
		}
	}
	return resp, nil
}

func (r *request) send(ctx context.Context, base string) (response, error) {
	req, err := http.NewRequestWithContext(ctx, r.http.Method, base+r.http.URL.RequestURI(), bytes.NewReader(r.body))
	if err != nil {
		return response{}, err
	}
	req.Header = http.Header{"Content-Type": {mediaType}, forwardedHeader: {"true"}}
	if r.caller != nil {
		req.Header["Authorization"] = r.http.Header["Authorization"]
	}
	resp, err := r.api.Peers.RoundTrip(req)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return response{resp.StatusCode, body}, err
}
