package catalog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/connect/iceberg/warehouse"
)

const (
	requestTimeout = time.Minute
	// statusTokenExpired is Iceberg's own.
	statusTokenExpired = 419
)

// A restClient sends requests. It follows no redirect, which could take credentials to another server.
type restClient struct {
	base   *url.URL
	http   *http.Client
	header http.Header
	tokens *tokenSource // nil without OAuth
	signer *awsSigner   // nil without SigV4
}

func parseURL(property, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return nil, invalid(property, "it must be a URL that starts with http:// or https://, without a user")
	}
	return u, nil
}

func newRESTClient(o Options) (*restClient, error) {
	base, err := parseURL("uri", strings.TrimRight(o.Properties["uri"], "/"))
	if err != nil {
		return nil, err
	}
	c := &restClient{base: base, header: http.Header{}}
	c.http = &http.Client{
		Transport:     sockets.ForHTTP(&http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: 20 * time.Second}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       requestTimeout,
	}
	c.header.Set("User-Agent", "moldau-connect")
	c.header.Set("Accept", "application/json")
	if o.Properties[warehouse.KeyProperty] == "" {
		c.header.Set("X-Iceberg-Access-Delegation", "vended-credentials")
	}
	for property, value := range o.Properties {
		if name, ok := strings.CutPrefix(property, headerPrefix); ok {
			c.header.Set(name, strings.TrimSpace(value))
		}
	}
	return c, c.configureAuth(o)
}

// relocate follows the server's override of the URL, unless that leads to another server.
func (c *restClient) relocate(uri string) {
	if u, err := parseURL("uri", strings.TrimRight(uri, "/")); err == nil && u.Scheme == c.base.Scheme && u.Host == c.base.Host {
		c.base = u
	}
}

func (c *restClient) close() { c.http.CloseIdleConnections() }

// A notSentError is a failure before the request.
type notSentError struct{ error }

func (e notSentError) Unwrap() error { return e.error }

// do sends a request, which may be nil, and decodes the response. It repeats only one that was
// refused for its token.
func (c *restClient) do(ctx context.Context, method, path string, request, response any) (err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return notSentError{err}
		}
	}
	err = c.attempt(ctx, method, path, body, response)
	if status := statusOf(err); c.tokens != nil && (status == http.StatusUnauthorized || status == statusTokenExpired) {
		c.tokens.forget()
		return c.attempt(ctx, method, path, body, response)
	}
	return err
}

func (c *restClient) attempt(ctx context.Context, method, path string, body []byte, response any) error {
	req, err := http.NewRequestWithContext(ctx, method, c.base.String()+path, bytes.NewReader(body))
	if err != nil {
		return notSentError{err}
	}
	req.Header = c.header.Clone()
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if err := c.authorize(req, body); err != nil {
		return notSentError{err}
	}
	resp, err := c.http.Do(req)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return notSentError{fmt.Errorf("%w; add the catalog's CA to those of the worker's system", err)}
	} else if err != nil {
		return connect.Retriable(fmt.Errorf("no response from the catalog: %w", err))
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(io.LimitReader(resp.Body, warehouse.MaxReadBytes))
	if err != nil {
		return connect.Retriable(fmt.Errorf("reading the catalog's response: %w", err))
	}
	if resp.StatusCode/100 != 2 {
		return refusal(resp.StatusCode, content)
	}
	if err := json.Unmarshal(content, response); err != nil {
		return connect.Retriable(fmt.Errorf("the response of %s is not that of an Iceberg catalog: %w", c.base, err))
	}
	return nil
}

// A statusError is a response other than success.
type statusError struct {
	status int
	// Type and Message are empty if the response is not the catalog's own, but a proxy's.
	Type, Message string
}

func refusal(status int, content []byte) error {
	var body struct {
		Error   statusError
		Message string // as AWS has it
	}
	_ = json.Unmarshal(content, &body) // another body is not shown, since it can repeat the request's headers
	e := &statusError{status: status, Type: body.Error.Type, Message: cmp.Or(body.Error.Message, body.Message)}
	if mayPass(status) || status == http.StatusNotFound && !isMissing(e) {
		return connect.Retriable(e)
	}
	return e
}

func mayPass(status int) bool {
	return status >= 500 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

func (e *statusError) Error() string {
	text := fmt.Sprintf("the catalog responded with the status %d: %.500s", e.status, cmp.Or(e.Message, e.Type, http.StatusText(e.status)))
	switch {
	case e.status == http.StatusUnauthorized || e.status == statusTokenExpired:
		return text + "; check the catalog's credential or token"
	case e.status/100 == 3:
		return text + "; set the catalog's uri to where it redirects"
	}
	return text
}

// statusOf returns 0 unless err is a response.
func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// isMissing reports whether the catalog itself says that something does not exist. The 404 of a proxy
// without a backend must not pass for a dropped table.
func isMissing(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.status == http.StatusNotFound && e.Type != ""
}
