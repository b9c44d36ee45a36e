package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/connect/verify"
	"github.com/moldau/moldau/internal/connect/worker"
)

const (
	// DefaultVerifyWait bounds each wait for a copy to catch up, unless a request says otherwise.
	DefaultVerifyWait = 2 * time.Minute
	verifyWaitMax     = 12 * time.Hour
	// keepAliveInterval is how often a space is sent during a verification, so that no proxy ends it.
	keepAliveInterval = 10 * time.Second
)

// VerifyRequest asks to compare the tables of the source in the path with those of a sink.
type VerifyRequest struct {
	Sink   string   `json:"sink"`
	Tables []string `json:"tables,omitempty"` // empty for all
	WaitMs int64    `json:"wait_ms,omitempty"`
}

// VerifyResponse has either Tables or Error. Its status is 200 once the verification has begun.
type VerifyResponse struct {
	Tables []verify.TableReport `json:"tables,omitempty"`
	Error  string               `json:"error,omitempty"`
}

// verify is not a route of huma, because it takes as long as the tables do.
func (a *api) verify(w http.ResponseWriter, r *http.Request) {
	request, v, err := a.prepareVerification(r)
	if err != nil {
		e := httpserver.LimitError(err)
		if e == nil {
			e, _ = errors.AsType[*httpserver.Error](withStatus(err))
		}
		httpserver.WriteError(w, e.Code, e.Message)
		return
	}
	defer v.Close()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	done := make(chan VerifyResponse, 1)
	go func() {
		tables, err := v.Run(ctx, request.Tables, time.Duration(request.WaitMs)*time.Millisecond)
		if err != nil {
			done <- VerifyResponse{Error: err.Error()}
			return
		}
		done <- VerifyResponse{Tables: tables}
	}()
	respondWhenDone(w, done, cancel)
}

func (a *api) prepareVerification(r *http.Request) (request VerifyRequest, _ *worker.Verification, _ error) {
	text, err := io.ReadAll(io.LimitReader(r.Body, bodyBytesMax))
	if err != nil {
		return request, nil, err
	}
	body := JSONBody{ContentType: r.Header.Get("Content-Type"), RawBody: text}
	request.WaitMs = DefaultVerifyWait.Milliseconds()
	if err := body.decode(&request); err != nil {
		return request, nil, err
	}
	if request.Sink == "" {
		return request, nil, failure(http.StatusBadRequest, `the request needs "sink", the name of a SQL sink`)
	}
	if request.WaitMs <= 0 || request.WaitMs > verifyWaitMax.Milliseconds() {
		return request, nil, failure(http.StatusBadRequest, `"wait_ms" must be between 1 and %d`, verifyWaitMax.Milliseconds())
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	w, err := a.worker(ctx)
	if err != nil {
		return request, nil, err
	}
	v, err := w.NewVerification(ctx, r.PathValue("connector"), request.Sink)
	return request, v, err
}

// respondWhenDone sends white space until the response is ready. It calls abandon if the client has gone.
func respondWhenDone(w http.ResponseWriter, done <-chan VerifyResponse, abandon func()) {
	w.Header().Set("Content-Type", "application/json")
	control := http.NewResponseController(w)
	ticker := time.NewTicker(keepAliveInterval)
	defer ticker.Stop()
	for {
		_ = control.SetWriteDeadline(time.Now().Add(requestTimeout)) // a writer without deadlines needs none
		if _, err := io.WriteString(w, " "); err != nil || control.Flush() != nil {
			abandon()
		}
		select {
		case response := <-done:
			_ = json.NewEncoder(w).Encode(response) // a client that has gone cannot be told
			return
		case <-ticker.C:
		}
	}
}
