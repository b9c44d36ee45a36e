package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/httpserver"
)

const (
	tailInterval      = 250 * time.Millisecond
	heartbeatInterval = 10 * time.Second
	// tailLagMax is how long a tail may stay behind the end before it skips there.
	tailLagMax          = 5 * time.Second
	defaultTailLifetime = 5 * time.Minute
	// smallEventBytes is the size of an event that need not count in the memory budget.
	smallEventBytes = 64 << 10
)

type tailInput struct {
	RecordScanParams
	RecordViewParams
	Limit       int    `query:"limit" default:"500" minimum:"1" maximum:"10000" doc:"The most records in one event"`
	LastEventID string `header:"Last-Event-ID" doc:"Resumes after that event; it replaces from"`
}

// A TailEvent is the data of an event named records. Its records are oldest first.
type TailEvent struct {
	ScanResult
	Skipped int64 `json:"skipped" doc:"Offsets that were left out after these records, because the tail could not keep up"`
}

// A follower is the state of one tail. It reads a page at each tick, and only when the last one has been
// written, so a slow client costs no memory. It holds no Kafka client between ticks: the brokers
// check the caller's rights at each, and the credentials whenever the pool renews the client.
type follower struct {
	routes    *recordRoutes
	selection selection
	view      RecordViewParams
	lens      *lens
	caughtUp  time.Time
	warnings  []string // of the last event
}

func (rr *recordRoutes) tail(ctx context.Context, w http.ResponseWriter, in *tailInput) error {
	s, err := in.selection(in.LastEventID, in.Limit, tailInterval)
	if err != nil {
		return err
	}
	if in.Until != "" {
		return statusErrorf(http.StatusUnprocessableEntity, "a tail has no end; leave out until, or read pages")
	}
	s.query.Backward = false
	slot, err := rr.tails.Take(ctx, 1)
	if err != nil {
		return err
	}
	defer slot.Release()
	ctx, cancel := httpserver.StreamContext(ctx)
	defer cancel()
	f := &follower{routes: rr, selection: s, view: in.RecordViewParams, lens: newLens(ctx, nil, in.RecordFormatParams), caughtUp: time.Now()}
	event, err := f.read(ctx)
	if err != nil {
		return err
	}
	if CallerOf(ctx).Name != "" {
		ctx, cancel = context.WithTimeout(ctx, cmp.Or(rr.api.cfg.TailLifetime, defaultTailLifetime))
		defer cancel()
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no")
	f.stream(ctx, streamWriter{w}, event)
	return nil
}

// stream sends the first event even if it is empty, so that the client has an id to resume from.
func (f *follower) stream(ctx context.Context, w streamWriter, first *TailEvent) {
	ticks := time.NewTicker(tailInterval)
	defer ticks.Stop()
	var sent time.Time
	for event := first; ; {
		var err error
		switch {
		case event == first, event != nil && f.isNews(event):
			f.warnings = event.Warnings
			err, sent = sendEvent(ctx, w, "records", f.selection.query.Cursor, event), time.Now()
		case time.Since(sent) >= heartbeatInterval:
			_, err = io.WriteString(w, ": heartbeat\n\n")
			err, sent = cmp.Or(err, w.flush()), time.Now()
		}
		if err != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
		if event, err = f.readOrWarn(ctx); ctx.Err() != nil {
			return
		} else if err != nil {
			_ = sendEvent(ctx, w, "error", "", toStatusError(err)) // the stream ends anyway
			return
		}
	}
}

func (f *follower) isNews(e *TailEvent) bool {
	return e.ScannedRecords > 0 || e.Skipped > 0 || !slices.Equal(e.Warnings, f.warnings)
}

// readOrWarn turns an outage into a warning, because a tail outlasts it. It returns no event if the
// server is busy.
func (f *follower) readOrWarn(ctx context.Context) (*TailEvent, error) {
	event, err := f.read(ctx)
	if err == nil {
		return event, nil
	}
	switch failure := toStatusError(err); {
	case failure.Code == http.StatusTooManyRequests:
		return nil, nil
	case failure.Code >= http.StatusInternalServerError:
		f.caughtUp = time.Now()
		return &TailEvent{ScanResult: ScanResult{Records: []Record{}, Warnings: []string{failure.Message}}}, nil
	}
	return nil, err
}

// read returns the next page, and moves the cursor past it.
func (f *follower) read(ctx context.Context) (event *TailEvent, err error) {
	err = f.routes.withCall(ctx, f.routes.tailReads, requestTimeout, func(ctx context.Context, c *call) error {
		f.lens.decoder.Registry = c.schemas
		scan, result, err := f.selection.page(ctx, c, f.lens, f.view)
		if err != nil {
			return err
		}
		if scan.Backward() {
			return statusErrorf(http.StatusUnprocessableEntity, "Last-Event-ID is the cursor of a page that was read backwards; give the id of an event")
		}
		event = &TailEvent{ScanResult: result}
		if scan.More() && time.Since(f.caughtUp) > tailLagMax {
			event.Skipped = scan.SkipToEnd()
		}
		if !scan.More() {
			f.caughtUp = time.Now()
		}
		f.selection.query.Cursor = scan.Cursor()
		return nil
	})
	return event, err
}

// sendEvent relies on JSON having no line ends of its own.
func sendEvent(ctx context.Context, w streamWriter, name, id string, data any) error {
	var b bytes.Buffer
	if id != "" {
		b.WriteString("id: " + id + "\n")
	}
	b.WriteString("event: " + name + "\ndata: ")
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(data); err != nil {
		return err
	}
	b.WriteByte('\n')
	if b.Len() > smallEventBytes {
		memory, err := budget.Memory.Take(ctx, 2*int64(b.Len())) // the records, and their encoding
		if err != nil {
			return cmp.Or(sendEvent(ctx, w, "error", "", toStatusError(err)), err)
		}
		defer memory.Release()
	}
	if _, err := w.Write(b.Bytes()); err != nil {
		return err
	}
	return w.flush()
}
