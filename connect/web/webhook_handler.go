package web

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/connect/converters"
)

// A refusal is a response other than success. It tells a sender nothing about the brokers.
type refusal struct {
	status  int
	message string
}

var (
	notAcknowledged = &refusal{http.StatusServiceUnavailable, "the record was not acknowledged, and may or may not be stored; send the request again"}
	notWritten      = &refusal{http.StatusUnprocessableEntity, "the record was not written: a transform dropped it, or it could not be converted or stored"}
	busy            = &refusal{http.StatusServiceUnavailable, "too many requests are waiting; send the request again later"}

	bytesSchema  = &connect.Schema{Type: connect.TypeBytes}
	stringSchema = &connect.Schema{Type: connect.TypeString}
)

func (w *webhook) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	deadline := time.Now().Add(w.cfg.Millis("request.timeout.ms"))
	ctx, cancel := context.WithDeadline(r.Context(), deadline)
	defer cancel()
	_ = http.NewResponseController(rw).SetReadDeadline(deadline) // otherwise the server's applies
	refused := w.admit(r)
	if refused == nil {
		refused = w.deliver(ctx, r)
	}
	if refused == nil {
		return
	}
	switch refused.status {
	case http.StatusServiceUnavailable:
		rw.Header().Set("Retry-After", "1")
	case http.StatusMethodNotAllowed:
		rw.Header().Set("Allow", http.MethodPost)
	}
	httpserver.WriteError(rw, refused.status, refused.message)
}

// admit makes the checks that need no body.
func (w *webhook) admit(r *http.Request) *refusal {
	switch encoding := r.Header.Get("Content-Encoding"); {
	case r.URL.Path != w.cfg["http.path"]:
		return &refusal{http.StatusNotFound, "there is no webhook at this path"}
	case r.Method != http.MethodPost:
		return &refusal{http.StatusMethodNotAllowed, "a webhook takes only POST requests"}
	case !w.hasToken(r.Header):
		return &refusal{http.StatusUnauthorized, "the token in the header " + w.cfg["auth.token.header"] + " is missing or wrong"}
	case encoding != "" && !strings.EqualFold(encoding, "identity"):
		return &refusal{http.StatusUnsupportedMediaType, "compressed bodies are not supported; send the request without Content-Encoding"}
	case r.ContentLength > w.cfg.Int64("max.body.bytes"):
		return w.tooLarge()
	}
	return nil
}

// deliver hands the request's record to Poll, and waits for its outcome.
func (w *webhook) deliver(ctx context.Context, r *http.Request) *refusal {
	select {
	case w.slots <- struct{}{}:
	default:
		return busy
	}
	record, refused := w.read(r)
	if refused != nil {
		<-w.slots
		return refused
	}
	outcome := make(chan *refusal, 1)
	w.queue <- &delivery{record: record, abandoned: ctx.Done(), outcome: outcome}
	select {
	case refused := <-outcome:
		return refused
	case <-ctx.Done():
	case <-w.closed:
	}
	if len(outcome) > 0 {
		return <-outcome
	}
	return notAcknowledged
}

func (w *webhook) read(r *http.Request) (record connect.Record, _ *refusal) {
	record = connect.Record{Topic: w.cfg["topic"]}
	size, refused := w.copyHeaders(&record, r.Header)
	if refused != nil {
		return record, refused
	}
	room := w.cfg.Int("max.body.bytes") - size
	body, err := io.ReadAll(io.LimitReader(r.Body, int64(room)+1))
	_, overServerLimit := errors.AsType[*http.MaxBytesError](err)
	switch {
	case len(body) > room || overServerLimit:
		return record, w.tooLarge()
	case err != nil:
		return record, &refusal{http.StatusRequestTimeout, "the body did not arrive whole in time; send the request again"}
	case !w.isSigned(r.Header, body):
		return record, &refusal{http.StatusUnauthorized, "the signature in the header " + w.cfg["auth.hmac.header"] + " is missing or wrong"}
	case w.cfg["body.format"] == "bytes":
		record.Value = connect.Data{Schema: bytesSchema, Value: body}
		return record, nil
	}
	// A null would be a tombstone, which deletes its key.
	if record.Value.Value, err = converters.FromJSON(nil, body); err != nil || record.Value.Value == nil {
		return record, &refusal{http.StatusBadRequest, "the body must be JSON other than null"}
	}
	return record, nil
}

// copyHeaders sets the record's key and headers, and returns their size.
func (w *webhook) copyHeaders(record *connect.Record, h http.Header) (size int, _ *refusal) {
	valid := true
	text := func(value string) connect.Data {
		size, valid = size+len(value), valid && utf8.ValidString(value)
		return connect.Data{Schema: stringSchema, Value: value}
	}
	if keys := h.Values(w.cfg["key.header"]); len(keys) > 0 {
		if slices.ContainsFunc(keys, func(key string) bool { return key != keys[0] }) {
			return 0, &refusal{http.StatusBadRequest, "the header " + w.cfg["key.header"] + " has several values, but a record has one key"}
		}
		record.Key = text(keys[0])
	}
	for _, name := range w.cfg.List("record.headers") {
		for _, value := range h.Values(name) {
			record.Headers = append(record.Headers, connect.Header{Key: name, Value: text(value)})
			size += len(name)
		}
	}
	if !valid {
		return 0, &refusal{http.StatusBadRequest, "a header that is copied to the record is not UTF-8 text"}
	}
	return size, nil
}

func (w *webhook) tooLarge() *refusal {
	return &refusal{http.StatusRequestEntityTooLarge, fmt.Sprintf("the body and the headers that are kept have more than %s bytes", w.cfg["max.body.bytes"])}
}

// hasToken compares digests in constant time, which also hides the token's length.
func (w *webhook) hasToken(h http.Header) bool {
	token, name := w.cfg["auth.token"], w.cfg["auth.token.header"]
	if token == "" {
		return true
	}
	given := h.Get(name)
	if strings.EqualFold(name, "Authorization") {
		scheme, rest, _ := strings.Cut(given, " ")
		if given = strings.TrimSpace(rest); !strings.EqualFold(scheme, "Bearer") {
			return false
		}
	}
	want, got := sha256.Sum256([]byte(token)), sha256.Sum256([]byte(given))
	return hmac.Equal(want[:], got[:])
}

func (w *webhook) isSigned(h http.Header, body []byte) bool {
	secret := w.cfg["auth.hmac.secret"]
	if secret == "" {
		return true
	}
	text := strings.TrimPrefix(h.Get(w.cfg["auth.hmac.header"]), "sha256=")
	given, err := hex.DecodeString(text)
	if err != nil {
		given, err = base64.StdEncoding.DecodeString(text)
	}
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(body)
	return err == nil && hmac.Equal(mac.Sum(nil), given)
}
