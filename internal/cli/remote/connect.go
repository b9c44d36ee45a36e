package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

const (
	connectURLEnv    = "MOLDAU_CONNECT_URL"
	restConflictWait = 250 * time.Millisecond
)

var connectService = restService{
	noun: "worker", starter: "moldau connect worker", flag: "url", env: connectURLEnv, port: devConnectPort,
	ofContext: func(c clusterContext) string { return c.ConnectURL }, contextFlag: "connect-url",
}

// add adds the flags of a command that is a client of a Connect worker.
func (f *restFlags) add(cmd *cobra.Command) { f.addFor(cmd, connectService) }

// A restError is a worker's error response.
type restError struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *restError) Error() string { return e.Message }

func hasStatus(err error, status int) bool {
	e, ok := errors.AsType[*restError](err)
	return ok && e.Code == status
}

// isWorkerRebalancing reports whether Kafka's worker has rejected a request only for the moment.
func isWorkerRebalancing(err error) bool {
	return hasStatus(err, http.StatusConflict) && !strings.Contains(err.Error(), "already exists")
}

// call sends body, unless it is nil, and decodes the response into result, unless that is nil.
func (f *restFlags) call(ctx context.Context, method, path string, body, result any) error {
	err := f.resolve()
	var payload []byte
	if err == nil && body != nil {
		payload, err = json.Marshal(body)
	}
	if err != nil {
		return err
	}
	err = f.exchange(ctx, method, path, payload, result)
	if hasStatus(err, http.StatusUnauthorized) && f.authorization == "" && f.server.User == nil {
		if err = f.logIn(ctx); err == nil {
			err = f.exchange(ctx, method, path, payload, result)
		}
	}
	return err
}

// exchange repeats a request for as long as the worker is rebalancing.
func (f *restFlags) exchange(ctx context.Context, method, path string, payload []byte, result any) error {
	base := f.server
	tlsConfig, err := f.tlsConfig()
	if err != nil {
		return err
	}
	bar := f.p.newProgressBar()
	defer bar.clear()
	bar.set(0, 0, "waiting for "+base.Redacted())
	waiting, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	for {
		resp, text, err := f.send(waiting, tlsConfig, method, base.String()+path, payload)
		if err != nil {
			return cmp.Or(ctx.Err(), f.unreachable(base.Redacted(), method, err))
		}
		if err = decodeResponse(base.Redacted(), resp, text, result); !isWorkerRebalancing(err) || sleep(waiting, restConflictWait) != nil {
			return err
		}
	}
}

func decodeResponse(where string, resp *http.Response, text []byte, result any) error {
	if resp.StatusCode == http.StatusUnauthorized {
		return &restError{resp.StatusCode, fmt.Sprintf("%s responded %s; check the user and the password, or the token", where, resp.Status)}
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		if e := new(restError); json.Unmarshal(text, e) == nil && e.Code != 0 && !strings.HasPrefix(e.Message, "HTTP 404") {
			return e
		}
		return fmt.Errorf("%s responded %s; check that --url names a Connect worker whose version supports this request", where, resp.Status)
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

// callConnector is call for a route below a connector.
func (f *restFlags) callConnector(ctx context.Context, method, name, route string, body, result any) error {
	if name == "" || name == "." || name == ".." {
		return usagef("%q is not the name of a connector", name)
	}
	err := f.call(ctx, method, "/connectors/"+url.PathEscape(name)+route, body, result)
	if hasStatus(err, http.StatusNotFound) {
		return &restError{http.StatusNotFound, fmt.Sprintf("connector %q does not exist; moldau connect ls lists the connectors", name)}
	}
	return err
}

func (f *restFlags) connectorNames(ctx context.Context) (names []string, err error) {
	err = f.call(ctx, http.MethodGet, "/connectors", nil, &names)
	slices.Sort(names)
	return names, err
}
