package schemas

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	requestTimeout   = 30 * time.Second
	responseBytesMax = 128 << 20
	redirectsMax     = 5
	// requestsMax is how many requests a registry gets at once.
	requestsMax = 8
)

// A registry is a client of Confluent's REST API. It passes metadata and rule sets on as they are, which a
// client with types for them would not do for fields that it does not know.
type registry struct {
	name   string // in messages
	url    string
	login  linkapi.RegistryLogin
	client *http.Client
}

func newRegistry(name, address string, login linkapi.RegistryLogin, dial clientsec.DialFunc) (*registry, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(address, "?#") {
		return nil, fmt.Errorf("%q is not the URL of a registry; write http://HOST:PORT or https://HOST:PORT", address)
	}
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: requestsMax, IdleConnTimeout: requestTimeout}
	if login.CA != "" {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(login.CA)) {
			return nil, fmt.Errorf("the authority of %s is no PEM certificate", name)
		}
	}
	client := &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: checkRedirect}
	return &registry{name: name, url: strings.TrimRight(address, "/"), login: login, client: client}, nil
}

// checkRedirect keeps the login with the address that it was given for, and a write from turning into a read.
func checkRedirect(next *http.Request, via []*http.Request) error {
	first := via[0]
	if next.URL.Scheme != first.URL.Scheme || next.URL.Host != first.URL.Host || next.Method != first.Method || len(via) > redirectsMax {
		return fmt.Errorf("it redirects to %s://%s, and a link does not follow; give it the final URL", next.URL.Scheme, next.URL.Host)
	}
	return nil
}

// A refusal is a response with an error status.
type refusal struct {
	registry string
	status   int
	message  string
}

func (r *refusal) Error() string {
	return fmt.Sprintf("%s responds with status %d: %.300s", r.registry, r.status, r.message)
}

func isNotFound(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.status == http.StatusNotFound
}

// isAboutSubject reports whether other subjects may fare better than the one that err is about.
func isAboutSubject(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.status < http.StatusInternalServerError && r.status != http.StatusUnauthorized && r.status != http.StatusTooManyRequests
}

func (r *registry) get(ctx context.Context, path string, result any) error {
	return r.do(ctx, http.MethodGet, path, nil, result)
}

// do sends a request. body and result may be nil.
func (r *registry) do(ctx context.Context, method, path string, body, result any) error {
	var sent []byte
	if body != nil {
		sent, _ = json.Marshal(body) // what cannot be encoded could not have been decoded
	}
	req, err := http.NewRequestWithContext(ctx, method, r.url+path, bytes.NewReader(sent))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	req.Header.Set("Confluent-Accept-Unknown-Properties", "true")
	if r.login.Token != "" {
		req.Header.Set("Authorization", "Bearer "+r.login.Token)
	} else if r.login.User != "" {
		req.SetBasicAuth(r.login.User, r.login.Password)
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return fmt.Errorf("%s does not respond: %w", r.name, err)
	}
	defer resp.Body.Close()
	received, err := io.ReadAll(io.LimitReader(resp.Body, responseBytesMax))
	switch {
	case err != nil:
		return fmt.Errorf("%s does not respond: %w", r.name, err)
	case resp.StatusCode >= http.StatusMultipleChoices:
		explained := struct{ Message string }{Message: http.StatusText(resp.StatusCode)}
		_ = json.Unmarshal(received, &explained) // a proxy's page is not shown
		return &refusal{registry: r.name, status: resp.StatusCode, message: explained.Message}
	case result != nil && json.Unmarshal(received, result) != nil:
		return fmt.Errorf("the response of %s to %s %s is not that of a schema registry, or is too large; check its URL", r.name, method, path)
	}
	return nil
}

// The modes that a link sets. inherited stands for none, also in notes.
const (
	importing = "IMPORT"
	readOnly  = "READONLY"
	inherited = "inherited"
)

type modeDocument struct {
	Mode string `json:"mode"`
}

func (r *registry) mode(ctx context.Context, subject string) (string, error) {
	var d modeDocument
	err := r.get(ctx, "/mode/"+url.PathEscape(subject), &d)
	if isNotFound(err) {
		return inherited, nil
	}
	return d.Mode, err
}

func (r *registry) setMode(ctx context.Context, subject, mode string) error {
	path := "/mode/" + url.PathEscape(subject)
	if mode != inherited {
		return r.do(ctx, http.MethodPut, path+"?force=true", modeDocument{Mode: mode}, nil)
	}
	if err := r.do(ctx, http.MethodDelete, path, nil, nil); !isNotFound(err) {
		return err
	}
	return nil
}
