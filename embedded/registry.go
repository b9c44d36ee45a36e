package embedded

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/registry"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// SchemaRegistry adds a schema registry with Confluent's REST API, at [Cluster.SchemaRegistryURL]. It
// creates its topic _schemas at the first request. The brokers use it for topics that set
// schema.key.validation or schema.value.validation.
//
// With [TLS] it speaks HTTPS, and clients must trust the authority that [Cluster.ClientProperties] has
// in ssl.truststore.certificates. With [User], requests need a user's password by basic authentication,
// and [Allow] decides about a subject as about the topic that it is named after.
func SchemaRegistry() Option {
	return Option{func(o *options) error {
		o.registry = true
		return nil
	}}
}

// SchemaRegistryURL returns the URL of the [SchemaRegistry], or "" if the cluster has none.
func (c *Cluster) SchemaRegistryURL() string {
	if c.registry.service == nil {
		return ""
	}
	return c.registry.service.URL()
}

type schemaRegistry struct {
	service *registry.Service
	pair    certs.Pair // that of the nodes, with TLS
	dir     string     // holds the files of pair; removed by stop
}

// startRegistry runs before the nodes start, so that their settings can have its URL.
func (c *Cluster) startRegistry(o *options) (err error) {
	cfg := registry.Config{Client: c.ownOptions(c.inner.Nodes), OnDemand: true, Version: "embedded", Logger: o.logger.With("service", "registry")}
	if o.tls {
		if cfg.CertFile, cfg.KeyFile, err = c.registry.writePair(); err != nil {
			return err
		}
	}
	if users := slices.Collect(maps.Keys(o.passwords)); len(users) > 0 {
		security, err := clientsec.New(c.ClientProperties(users[0])) // callers get its TLS, and not its login
		if err != nil {
			return err
		}
		auth := httpserver.AuthConfig{Client: []kgo.Opt{kgo.SeedBrokers(c.Addrs()...)}, Security: security, Logger: cfg.Logger}
		if cfg.Authenticator, err = httpserver.NewAuthenticator(auth); err != nil {
			return err
		}
	}
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	if c.registry.service, err = registry.Start(l, cfg); err != nil {
		return err
	}
	return c.connectRegistry(o)
}

// connectRegistry tells the nodes how to reach the registry, for the contracts of topics.
func (c *Cluster) connectRegistry(o *options) error {
	add := func(name, value string) { c.inner.Settings = append(c.inner.Settings, inproc.Settings(name, value)...) }
	add("schema.registry.url", c.registry.service.URL())
	if len(o.passwords) > 0 {
		o.passwords[ownUser] = rand.Text() // a super user
		add("schema.registry.basic.auth.user.info", ownUser+":"+o.passwords[ownUser])
	}
	if !o.tls {
		return nil
	}
	caFile := filepath.Join(c.registry.dir, "ca.pem")
	add("schema.registry.ssl.ca.location", caFile)
	return os.WriteFile(caFile, []byte(c.authority), 0o600)
}

func (r *schemaRegistry) writePair() (certFile, keyFile string, err error) {
	if r.dir, err = os.MkdirTemp("", "moldau-embedded-registry-"); err != nil {
		return "", "", err
	}
	certFile, keyFile = filepath.Join(r.dir, "registry.crt"), filepath.Join(r.dir, "registry.key")
	return certFile, keyFile, errors.Join(os.WriteFile(certFile, r.pair.Certificate, 0o600), os.WriteFile(keyFile, r.pair.Key, 0o600))
}

func (r *schemaRegistry) stop() (err error) {
	if r.service != nil {
		err = r.service.Stop(context.Background())
	}
	return errors.Join(err, os.RemoveAll(r.dir))
}
