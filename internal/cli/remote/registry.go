package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/cli/command"
)

const (
	RegistryURLEnv  = "MOLDAU_REGISTRY_URL"
	DevRegistryPort = 8081
)

// RegistryService describes a schema registry.
var RegistryService = Service{
	Noun: "registry", starter: "moldau registry serve", flag: "registry", env: RegistryURLEnv, port: DevRegistryPort,
	ofContext: func(c Context) string { return c.RegistryURL }, ContextFlag: "registry-url",
}

// AddRegistryFlag adds --registry to a command that is a client of brokers.
func AddRegistryFlag(cmd *cobra.Command, value *string) {
	cmd.Flags().StringVar(value, "registry", "", "the schema registry's URL ($"+RegistryURLEnv+")")
	_ = cmd.RegisterFlagCompletionFunc("registry", cobra.NoFileCompletions)
}

// Registry returns a client of the registry that belongs to these brokers, or nil if none is known.
// flag is the value of --registry.
//
// named is false if the client is for the default registry, that of moldau dev. Schema ids of
// another cluster mean other schemas there, so the default applies only to the brokers of moldau
// dev.
func (f *Brokers) Registry(flag string) (client *sr.Client, named bool, err error) {
	rest, named, err := f.registry(flag)
	if rest == nil {
		return nil, false, err
	}
	base, err := RegistryService.ParseURL(rest.url)
	if err != nil {
		return nil, false, err
	}
	client, err = newRegistryClient(rest, base)
	return client, named, err
}

func (f *Brokers) registry(flag string) (_ *REST, named bool, _ error) {
	seeds, err := f.Seeds()
	if err != nil {
		return nil, false, err
	}
	text := cmp.Or(flag, f.SecurityFlags.getenv(RegistryURLEnv), f.registryURL)
	if named = text != ""; !named {
		if !isDevCluster(seeds) {
			return nil, false, nil
		}
		text = DevAddress(DevRegistryPort)
	}
	rest := &REST{Env: f.Env, service: RegistryService, url: text, Timeout: f.Timeout, context: f.context, secFlags: f.SecurityFlags, brokers: f}
	return rest, named, nil
}

// NoRegistryError returns the usage error for a flag, named by what, that needs a registry when
// none is known.
func NoRegistryError(what string) error {
	return command.Advisedf("%s needs the schema registry of these brokers; name it with --registry, $%s or moldau ctx add --registry-url", what, RegistryURLEnv)
}

// Registry returns a client of the registry that the flags name.
func (f *REST) Registry() (*sr.Client, error) {
	if err := f.resolve(); err != nil {
		return nil, err
	}
	return newRegistryClient(f, f.server)
}

// CallRegistry is Call for a registry, and for the routes and parameters that its client lacks.
func (f *REST) CallRegistry(ctx context.Context, method, path string, body, result any) error {
	payload, err := f.prepare(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, f.server.String()+path, bytes.NewReader(payload))
	if err != nil {
		return fmt.Errorf("%s is not a valid path", path) // err quotes the URL with its password
	}
	resp, err := (&registryTransport{flags: f}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest {
		failure := new(ResponseError)
		_ = json.NewDecoder(resp.Body).Decode(failure) // RoundTrip has decoded it too
		return statusError{error: failure, status: resp.StatusCode}
	}
	if result == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(result)
}

func newRegistryClient(f *REST, base *url.URL) (*sr.Client, error) {
	public := *base
	public.User = nil // the client quotes its URL in errors
	return sr.NewClient(sr.URLs(public.String()), sr.HTTPClient(&http.Client{Transport: &registryTransport{flags: f}}))
}

// A registryTransport sends the requests of a registry client with the TLS settings, login and
// error messages of a REST.
type registryTransport struct {
	mu    chanlock.Mutex // one request at a time, since each may log in
	flags *REST
}

// A TransportError is a failure to get a valid response from a registry. Its message is complete,
// but the registry client wraps it in its own; see PlainRegistryError.
type TransportError struct{ error }

func (e TransportError) Unwrap() error { return e.error }

// RoundTrip implements http.RoundTripper. A response that it returns is a success or a registry's error.
func (t *registryTransport) RoundTrip(req *http.Request) (resp *http.Response, err error) {
	var payload []byte
	if req.Body != nil {
		defer req.Body.Close()
		if payload, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.flags
	if err = f.resolve(); err == nil {
		resp, err = t.exchange(req, payload)
	}
	// A long cat can outlast a token, so this is not only for the first request.
	if HasStatus(err, http.StatusUnauthorized) && f.server.User == nil {
		if err = f.logIn(req.Context()); err == nil {
			resp, err = t.exchange(req, payload)
		}
	}
	if err != nil {
		return nil, TransportError{err}
	}
	return resp, nil
}

func (t *registryTransport) exchange(req *http.Request, payload []byte) (*http.Response, error) {
	f, target := t.flags, *req.URL
	tlsConfig, err := f.tlsConfig()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(req.Context(), f.Timeout)
	defer cancel()
	target.User = f.server.User
	resp, text, err := f.send(ctx, tlsConfig, req.Method, target.String(), payload)
	if err != nil {
		return nil, cmp.Or(req.Context().Err(), f.unreachable(f.server.Redacted(), req.Method, err))
	}
	var failure ResponseError
	switch {
	case resp.StatusCode == http.StatusUnauthorized:
		return nil, decodeResponse(f.server.Redacted(), resp, text, nil)
	case resp.StatusCode < http.StatusMultipleChoices && json.Valid(text):
	case resp.StatusCode >= http.StatusBadRequest && json.Unmarshal(text, &failure) == nil && failure.Code != 0 && failure.Code != http.StatusNotFound:
	default:
		err := fmt.Errorf("%s responded %s, and not as a schema registry does; name one with --registry", f.server.Redacted(), resp.Status)
		return nil, statusError{error: err, status: resp.StatusCode}
	}
	resp.Body = io.NopCloser(bytes.NewReader(text))
	return resp, nil
}

// PlainRegistryError removes what the registry client has added to a TransportError. It returns
// other errors unchanged.
func PlainRegistryError(err error) error {
	if plain, ok := errors.AsType[TransportError](err); ok {
		return plain.error
	}
	return err
}

// HasRegistryStatus reports whether err is a registry's response with the given HTTP status.
func HasRegistryStatus(err error, status int) bool {
	e, ok := errors.AsType[*sr.ResponseError](err)
	return ok && e.StatusCode == status
}
