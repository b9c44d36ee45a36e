package httpserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/schema/jsontree"
)

const (
	// RequestsMax bounds the requests that a Gate has let in.
	RequestsMax = 256
	// SlotWait is how long a request waits for its share of a limit before it is rejected.
	SlotWait = time.Second

	// bodyCopies is how often a handler holds the bytes of a body: as read, split, parsed and encoded.
	bodyCopies = 6
	// smallBytes is the size of a response that is not worth counting.
	smallBytes = 64 << 10
)

// A Gate shares the requests of a service, and the memory for their bodies and responses, among
// principals. So a client that sends or reads slowly holds only a part of its own share.
type Gate struct{ requests *budget.Limit }

// NewGate returns a gate for one service.
func NewGate() *Gate { return &Gate{requests: budget.NewLimit(RequestsMax, "requests", SlotWait)} }

// Guard returns h behind the gate. A request counts for the principal of its context, which
// Authenticator.Require sets, and else for its address. h gets it once its whole body has arrived.
func (g *Gate) Guard(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		if !budget.HasPrincipal(ctx) {
			ctx = budget.WithPrincipal(ctx, addressPrincipal(networkOf(r.RemoteAddr)))
		}
		slot, err := g.requests.Take(ctx, 1)
		if err != nil {
			refuse(w, err)
			return
		}
		defer slot.Release()
		defer protectConnection(ctx)()
		memory := budget.Memory.Hold(ctx)
		defer memory.Release()
		r = r.WithContext(ctx)
		if err := bufferBody(r, memory); err != nil {
			refuse(w, fmt.Errorf("cannot read the request body: %w", err))
			return
		}
		if r.Method != http.MethodGet { // a change must get its response, which is small
			h.ServeHTTP(w, r)
			return
		}
		counted := &countedWriter{ResponseWriter: w, ctx: ctx, memory: memory}
		h.ServeHTTP(counted, r)
		counted.sendHeader()
	})
}

func refuse(w http.ResponseWriter, err error) {
	// Otherwise net/http waits for the rest of the body before it responds.
	w.Header().Set("Connection", "close")
	refusal := LimitError(err)
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		refusal = &Error{Code: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf("the request body has more than %d bytes", large.Limit)}
	} else if refusal == nil {
		refusal = &Error{Code: http.StatusBadRequest, Message: err.Error()}
	}
	WriteError(w, refusal.Code, refusal.Message)
}

// bufferBody reads the body, and grows memory to what handling it takes. Bytes count once they have
// arrived, so that announcing a body holds nothing.
func bufferBody(r *http.Request, memory *budget.Hold) error {
	if r.ContentLength == 0 || r.Body == nil {
		return nil
	}
	if need := bodyCopies * r.ContentLength; need > memory.Max() {
		return memory.TooLarge(need)
	}
	var body bytes.Buffer
	for {
		_, err := io.CopyN(&body, r.Body, smallBytes)
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		if err := memory.Resize(r.Context(), int64(body.Cap())); err != nil {
			return err
		}
	}
	r.Body = io.NopCloser(&body)
	need := bodyCost(body.Bytes())
	if need <= smallBytes {
		return nil
	}
	return memory.Resize(r.Context(), need)
}

// bodyCost returns about the memory for handling a JSON body. Only the routes for small bodies build a
// tree of all values; the others decode into structs.
func bodyCost(body []byte) int64 {
	const treeBytesMax, fieldBytes = 1 << 20, 24
	tree := jsontree.ValueBytes * jsontree.CountValues(body[:min(len(body), treeBytesMax)])
	return bodyCopies*int64(len(body)) + max(tree, fieldBytes*jsontree.CountValues(body))
}

// A countedWriter counts a large response that is written at once for as long as its client takes to
// read it, or responds with a refusal instead. It delays the header for that. A stream counts its own.
type countedWriter struct {
	http.ResponseWriter
	ctx    context.Context
	memory *budget.Hold

	status  int // of the delayed header; 0 if there is none
	begun   bool
	refused error
}

func (w *countedWriter) WriteHeader(status int) {
	if !w.begun && w.status == 0 {
		w.status = status
	}
}

func (w *countedWriter) Write(p []byte) (int, error) {
	if !w.begun && len(p) > smallBytes {
		w.refused = w.memory.Grow(w.ctx, 2*int64(len(p))) // the value, and its encoding
		if w.refused != nil {
			w.begun = true
			w.Header().Del("Content-Length")
			w.Header().Del("Content-Disposition")
			refuse(w.ResponseWriter, fmt.Errorf("cannot send the response: %w", w.refused))
		}
	}
	if w.refused != nil {
		return 0, w.refused
	}
	w.sendHeader()
	return w.ResponseWriter.Write(p)
}

func (w *countedWriter) sendHeader() {
	if !w.begun && w.status != 0 {
		w.ResponseWriter.WriteHeader(w.status)
	}
	w.begun = true
}

// Flush implements http.Flusher, whose caller learns of a failure at its next write.
func (w *countedWriter) Flush() { _ = w.FlushError() }

// FlushError and Unwrap are for http.ResponseController.
func (w *countedWriter) FlushError() error {
	w.sendHeader()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

func (w *countedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
