package httpsink

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
	"github.com/moldau/moldau/internal/base/sockets"
)

const (
	// quotedBytesMax is how much of a response an error message quotes.
	quotedBytesMax = 500
	// secretBytesMin is the length below which a header's value would match in a response by chance.
	secretBytesMin = 8
)

// Options configure a Client.
type Options struct {
	// Header is sent with every request. Its values are treated as secrets.
	Header http.Header
	// TrustSetting names the setting with the path of the CA certificates, which may be unset.
	TrustSetting                   string
	ConnectTimeout, RequestTimeout time.Duration
	// ResponseBytesMax is how much of a response's body is read, after decompression.
	ResponseBytesMax int64
}

// A Client sends requests. It follows no redirect, because that could turn a write into a GET
// without a body, or take the credentials to another server.
type Client struct {
	opts Options
	http *http.Client
}

// NewClient returns a client, or a [connect.SettingError].
func NewClient(c *connect.Connector, opts Options) (*Client, error) {
	transport := &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		DialContext:            sockets.DialWithin(opts.ConnectTimeout),
		TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12},
		IdleConnTimeout:        time.Minute,
		MaxResponseHeaderBytes: 256 << 10,
	}
	if c.Config[opts.TrustSetting] != "" {
		pem, err := tlsconfig.ReadSetting(c, opts.TrustSetting)
		if err != nil {
			return nil, err
		}
		if transport.TLSClientConfig.RootCAs, err = tlsconfig.RootsOfSetting(c, opts.TrustSetting, pem); err != nil {
			return nil, err
		}
	}
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{opts, &http.Client{Transport: transport, CheckRedirect: noRedirects, Timeout: opts.RequestTimeout}}, nil
}

// Close closes the client's connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// A Response is a response of any status.
type Response struct {
	Status int
	Body   []byte // at most ResponseBytesMax
	// BodyErr is set if the connection failed after the status had arrived.
	BodyErr error
	// RetryAfter is how long the server asks the client to wait, or 0.
	RetryAfter time.Duration

	host, location string
	sent           http.Header
}

// Do sends a request. contentType applies unless the client's headers have one. An error means that
// there was no response. It names the host but not the path or query, which can hold secrets.
func (c *Client) Do(ctx context.Context, method, target, contentType string, body []byte) (*Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return nil, withoutURL(err)
	}
	req.Header.Set("User-Agent", "moldau-connect")
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	for name, values := range c.opts.Header {
		req.Header[name] = values
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("no response from %s: %w", req.URL.Host, withoutURL(err))
	}
	defer resp.Body.Close()
	r := &Response{Status: resp.StatusCode, RetryAfter: retryAfter(resp.Header, time.Now()), host: req.URL.Host, sent: c.opts.Header}
	if to, err := resp.Location(); err == nil {
		r.location = to.Scheme + "://" + to.Host
	}
	r.Body, r.BodyErr = io.ReadAll(io.LimitReader(resp.Body, c.opts.ResponseBytesMax))
	return r, nil
}

func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// OK reports whether the status is one of success.
func (r *Response) OK() bool { return r.Status/100 == 2 }

// Err describes the response as an error, with the start of its body.
func (r *Response) Err() error {
	what := strings.TrimSpace(fmt.Sprintf("%s responded with %d %s", r.host, r.Status, http.StatusText(r.Status)))
	if r.Status/100 == 3 {
		return fmt.Errorf("%s, to a URL at %.200q; redirects are not followed, so configure the final URL", what, r.location)
	}
	text := string(bytes.TrimSpace(r.Body))
	for _, values := range r.sent {
		for _, value := range values {
			// The credentials follow the scheme, if there is one.
			if secret := value[strings.LastIndexByte(value, ' ')+1:]; len(secret) >= secretBytesMin {
				text = strings.ReplaceAll(text, secret, "********")
			}
		}
	}
	if text == "" {
		return errors.New(what)
	}
	return fmt.Errorf("%s: %.*q", what, quotedBytesMax, text)
}

// BasicAuth returns the value of an Authorization header.
func BasicAuth(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// CheckURL returns an error unless text is an HTTP or HTTPS URL without credentials or a fragment.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return fmt.Errorf("it is not a URL: %w", withoutURL(err))
	case u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return errors.New("a URL must start with http:// or https:// and a host")
	case u.User != nil:
		return errors.New("a URL must not hold credentials; use the settings for the user and connection.password")
	case strings.ContainsAny(text, "# "):
		return errors.New("a URL must not hold # or a space; write %23 or %20")
	}
	return nil
}
