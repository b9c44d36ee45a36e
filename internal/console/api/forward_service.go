package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

const (
	forwardResponseBytesMax = 32 << 20
	// A read is to fail while a person still waits for it. A change of Connect may wait for a rebalance.
	forwardReadTimeout   = 10 * time.Second
	forwardChangeTimeout = time.Minute
	// loginProbeLifetime is how long it is remembered whether a service asks for a login.
	loginProbeLifetime = 10 * time.Second
)

// A service is the schema registry or Connect.
type service struct {
	name      string
	urls      []string // tried in order; none if it is not configured
	probePath string   // needs a login if anything does
	advice    string   // how to configure it

	logins sync.Map // a loginProbe by URL
}

type loginProbe struct {
	required bool
	at       time.Time
}

type forwarded struct {
	kind   forwardKind
	method string
	target string // the escaped path and the query
	body   []byte
}

// A serviceResponse has a body that is JSON or empty.
type serviceResponse struct {
	status int
	body   []byte
}

// An unreachableError is a request that got no response.
type unreachableError struct {
	error
	sent bool // the service may have acted on it
}

func (e *unreachableError) Unwrap() error { return e.error }

// do sends a request as the caller, to the first URL that responds.
func (s *service) do(ctx context.Context, c *call, req forwarded) (*serviceResponse, error) {
	if len(s.urls) == 0 {
		return nil, statusErrorf(http.StatusNotFound, "%s is not configured; %s", s.name, s.advice)
	}
	var first error
	for _, base := range s.urls {
		var resp *serviceResponse
		err := s.admit(ctx, c, base, req.kind)
		if err == nil {
			resp, err = s.send(ctx, c.caller.Transport, base, req)
		}
		if err == nil {
			return s.translate(resp)
		}
		if lost, ok := errors.AsType[*unreachableError](err); !ok || lost.sent && req.kind == changes {
			return nil, err
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// admit keeps the console from being an open door. If users log in to it, but a service asks for no
// login, then the network protects that service, and the rights on the cluster decide in its place.
func (s *service) admit(ctx context.Context, c *call, base string, kind forwardKind) error {
	if c.caller.Name == "" {
		return nil
	}
	if required, err := s.requiresLogin(ctx, c, base); err != nil || required {
		return err
	}
	if err := c.survey(ctx); err != nil {
		return err
	}
	broker := c.anyBroker()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	const denied = "%s has no login of its own, so this request needs %s on the cluster"
	if kind == reads { // not by ClusterRights, which are empty without DESCRIBE
		_, err := admin.DocumentConfigs(ctx, broker, admin.Resource{Kind: admin.ClusterResource})
		if err != nil && toStatusError(err).Code == http.StatusForbidden {
			return statusErrorf(http.StatusForbidden, denied, s.name, kmsg.ACLOperationDescribeConfigs)
		}
		return err
	}
	rights, err := admin.ClusterRights(ctx, broker)
	if err == nil && !slices.Contains(rights, kmsg.ACLOperationAlter.String()) {
		return statusErrorf(http.StatusForbidden, denied, s.name, kmsg.ACLOperationAlter)
	}
	return err
}

func (s *service) requiresLogin(ctx context.Context, c *call, base string) (bool, error) {
	if known, ok := s.logins.Load(base); ok && time.Since(known.(loginProbe).at) < loginProbeLifetime {
		return known.(loginProbe).required, nil
	}
	resp, err := s.send(ctx, c.caller.Anonymous, base, forwarded{kind: reads, method: http.MethodGet, target: s.probePath})
	if err != nil {
		return false, err
	}
	required := resp.status == http.StatusUnauthorized
	s.logins.Store(base, loginProbe{required, time.Now()})
	return required, nil
}

// send returns the response as it came, and follows no redirect.
func (s *service) send(ctx context.Context, transport http.RoundTripper, base string, req forwarded) (*serviceResponse, error) {
	timeout := forwardChangeTimeout
	if req.kind == reads {
		timeout = forwardReadTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, req.method, strings.TrimSuffix(base, "/")+req.target, bytes.NewReader(req.body))
	if err != nil {
		return nil, statusErrorf(http.StatusServiceUnavailable, "the URL of %s is invalid", s.name)
	}
	r.Header.Set("Accept", "application/json")
	r.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Transport: transport, CheckRedirect: noRedirects}).Do(r)
	if err != nil {
		return nil, s.unreachable(r.URL, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, forwardResponseBytesMax+1))
	if err != nil {
		return nil, s.unreachable(r.URL, err)
	} else if len(body) > forwardResponseBytesMax {
		return nil, statusErrorf(http.StatusBadGateway, "the response of %s is larger than %d MiB", s.name, forwardResponseBytesMax>>20)
	}
	return &serviceResponse{resp.StatusCode, body}, nil
}

func (s *service) unreachable(at *url.URL, cause error) error {
	if withURL, ok := errors.AsType[*url.Error](cause); ok {
		cause = withURL.Err
	}
	op, _ := errors.AsType[*net.OpError](cause)
	err := statusErrorf(http.StatusServiceUnavailable, "%s at %s://%s does not respond: %v", s.name, at.Scheme, at.Host, cause)
	return &unreachableError{err, op == nil || op.Op != "dial"}
}

// translate makes a response fit for the page, which takes a 401 for the end of its own session.
func (s *service) translate(resp *serviceResponse) (*serviceResponse, error) {
	switch {
	case resp.status == http.StatusUnauthorized:
		return nil, statusErrorf(http.StatusForbidden, "%s asks for a login, and does not accept that of this request", s.name)
	case resp.status < http.StatusOK, resp.status >= http.StatusMultipleChoices && resp.status < http.StatusBadRequest:
		return nil, statusErrorf(http.StatusBadGateway, "%s responded with status %d, and redirects are not followed; check its URL", s.name, resp.status)
	case json.Valid(resp.body):
		return resp, nil
	case resp.status >= http.StatusBadRequest:
		return nil, statusErrorf(resp.status, "%s responded with status %d: %.300s", s.name, resp.status, resp.body)
	case len(resp.body) == 0:
		return resp, nil
	}
	text, err := json.Marshal(string(resp.body)) // such as a Protobuf schema
	return &serviceResponse{resp.status, text}, err
}
