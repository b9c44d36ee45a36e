package registry

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/security/certs"
)

// The defaults of Config. The names are Confluent's.
const (
	DefaultTopic = "_schemas"
	DefaultGroup = "schema-registry"
	// DefaultSessionTimeout is the least that brokers accept by default.
	DefaultSessionTimeout = 6 * time.Second
)

// Config configures a Service.
type Config struct {
	Client       []kgo.Opt // seeds, TLS and login of the registry's own Kafka clients
	Topic, Group string
	// ReplicationFactor is that of a new topic: 0 for three or as many as there are brokers, and -1 for
	// the brokers' default.
	ReplicationFactor int16
	// SessionTimeout is how long a writer that stalls keeps its role.
	SessionTimeout time.Duration
	// AdvertisedURL is how other instances reach this one. "" derives it from the listener.
	AdvertisedURL     string
	CertFile, KeyFile string
	// PeerCAFile has authorities of other instances' certificates, beside the system's and CertFile.
	PeerCAFile    string
	Authenticator *httpserver.Authenticator // nil for no login
	AllowedHosts  []string
	// OnDemand makes the service touch no broker, and create no topic, before the first request.
	OnDemand bool
	Version  string
	Logger   *slog.Logger
}

// complete returns the config with its defaults.
func (c Config) complete(at *net.TCPAddr) (Config, error) {
	c.Topic, c.Group, c.SessionTimeout = cmp.Or(c.Topic, DefaultTopic), cmp.Or(c.Group, DefaultGroup), cmp.Or(c.SessionTimeout, DefaultSessionTimeout)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	// The age decides how soon a client notices a new topic or a new leader.
	c.Client = slices.Concat(c.Client, []kgo.Opt{kgo.ClientID("moldau-registry"), kgo.DisableClientMetrics(), kgo.MetadataMinAge(50 * time.Millisecond), kclient.Logger(c.Logger)})
	if c.AdvertisedURL == "" {
		host, scheme := at.IP.String(), "http://"
		if name, err := os.Hostname(); err == nil && at.IP.IsUnspecified() {
			host = name
		}
		if c.CertFile != "" {
			scheme = "https://"
		}
		c.AdvertisedURL = scheme + net.JoinHostPort(host, strconv.Itoa(at.Port))
	}
	c.AdvertisedURL = strings.TrimSuffix(c.AdvertisedURL, "/")
	u, err := url.Parse(c.AdvertisedURL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || c.AdvertisedURL != u.Scheme+"://"+u.Host {
		return c, errors.New("write the advertised URL as http://HOST:PORT or https://HOST:PORT")
	}
	c.AllowedHosts = append(slices.Clip(c.AllowedHosts), u.Hostname())
	return c, nil
}

// peerTransport returns what forwards writes. It uses no proxy, and a new connection each time: only a
// failure to connect proves that a request has not reached the writer.
func (c Config) peerTransport() (*http.Transport, error) {
	transport := sockets.ForHTTP(&http.Transport{DisableKeepAlives: true})
	if c.CertFile == "" && c.PeerCAFile == "" {
		return transport, nil
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if own, err := os.ReadFile(c.CertFile); err == nil { // the server reports an error
		roots.AppendCertsFromPEM(own)
	}
	if c.PeerCAFile != "" {
		pem, err := os.ReadFile(c.PeerCAFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read the authorities of other instances: %w", err)
		}
		trust, err := certs.ReadTrust(pem, "")
		if err != nil {
			return nil, fmt.Errorf("cannot read the authorities of other instances: %s: %w", c.PeerCAFile, err)
		}
		for _, skipped := range trust.Skipped {
			c.Logger.Warn(skipped, "file", c.PeerCAFile)
		}
		trust.AddTo(roots)
	}
	transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	return transport, nil
}
