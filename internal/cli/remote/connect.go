package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	// ConnectURLEnv is the variable that holds the URL of a Connect worker.
	ConnectURLEnv = "MOLDAU_CONNECT_URL"
	// DevConnectPort is the default port of the Connect worker of moldau dev.
	DevConnectPort = 8083

	restConflictWait = 250 * time.Millisecond
)

// ConnectService describes a Connect worker.
var ConnectService = Service{
	Noun: "worker", starter: "moldau connect worker", flag: "url", env: ConnectURLEnv, port: DevConnectPort,
	ofContext: func(c Context) string { return c.ConnectURL }, ContextFlag: "connect-url",
}

// AddForConnect adds the flags of a command that is a client of a Connect worker.
func (f *REST) AddForConnect(cmd *cobra.Command) { f.Add(cmd, ConnectService) }

// A ResponseError is a worker's error response.
type ResponseError struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *ResponseError) Error() string { return e.Message }

// HTTPStatus returns the status of the response.
func (e *ResponseError) HTTPStatus() int { return e.Code }

// A statusError has the status of a response that is no ResponseError.
type statusError struct {
	error
	status int
}

func (e statusError) HTTPStatus() int { return e.status }

// HasStatus reports whether err is a ResponseError with the given HTTP status.
func HasStatus(err error, status int) bool {
	e, ok := errors.AsType[*ResponseError](err)
	return ok && e.Code == status
}

// IsWorkerRebalancing reports whether Kafka's worker has rejected a request because of a rebalance,
// so that the request can be retried.
func IsWorkerRebalancing(err error) bool {
	return HasStatus(err, http.StatusConflict) && !strings.Contains(err.Error(), "already exists")
}

// Call sends a request to a Connect worker, with body as JSON unless it is nil, and decodes the
// response into result unless that is nil. It logs in if the worker requires it.
func (f *REST) Call(ctx context.Context, method, path string, body, result any) error {
	payload, err := f.prepare(body)
	if err != nil {
		return err
	}
	err = f.exchange(ctx, method, path, payload, result)
	if HasStatus(err, http.StatusUnauthorized) && f.authorization == "" && f.server.User == nil {
		if err = f.logIn(ctx); err == nil {
			err = f.exchange(ctx, method, path, payload, result)
		}
	}
	return err
}

// prepare resolves the server, and encodes a body unless it is nil.
func (f *REST) prepare(body any) ([]byte, error) {
	if err := f.resolve(); err != nil || body == nil {
		return nil, err
	}
	return json.Marshal(body)
}

// exchange repeats a request for as long as the worker is rebalancing.
func (f *REST) exchange(ctx context.Context, method, path string, payload []byte, result any) error {
	base := f.server
	tlsConfig, err := f.tlsConfig()
	if err != nil {
		return err
	}
	bar := f.Env.NewProgressBar()
	defer bar.Clear()
	bar.Set(0, 0, "waiting for "+base.Redacted())
	waiting, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	for {
		resp, text, err := f.send(waiting, tlsConfig, method, base.String()+path, payload)
		if err != nil {
			return cmp.Or(ctx.Err(), f.unreachable(base.Redacted(), method, err))
		}
		err = decodeResponse(base.Redacted(), resp, text, result)
		if !IsWorkerRebalancing(err) || !kclient.Sleep(waiting, restConflictWait) {
			return err
		}
	}
}

func decodeResponse(where string, resp *http.Response, text []byte, result any) error {
	if resp.StatusCode == http.StatusUnauthorized {
		return &ResponseError{resp.StatusCode, fmt.Sprintf("%s responded %s; check the user and the password, or the token", where, resp.Status)}
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		if e := new(ResponseError); json.Unmarshal(text, e) == nil && e.Code != 0 && !strings.HasPrefix(e.Message, "HTTP 404") {
			return e
		}
		err := fmt.Errorf("%s responded %s; check that --url names a Connect worker whose version supports this request", where, resp.Status)
		return statusError{error: err, status: resp.StatusCode}
	}
	if result == nil {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // offsets have 64 bits
	if err := decoder.Decode(result); err != nil {
		return fmt.Errorf("%s did not respond as a Connect worker does (%w); name one with --url", where, err)
	}
	return nil
}
