package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/cli/bundle"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testnodes"
)

var (
	controllerOnly = config.Roles{Controller: true}
	brokerOnly     = config.Roles{Broker: true}
)

// bundleCluster has nodes that own their process, and so give profiles to a bundle.
type bundleCluster struct {
	*testnodes.Cluster[*broker.Broker]
	log clitest.Buffer // what the nodes log, without redaction
}

// newBundleCluster lays out nodes with the ids from 1.
func newBundleCluster(t *testing.T, roles ...config.Roles) *bundleCluster {
	newBroker := func(cfg *config.Broker, env inproc.Env) (*broker.Broker, error) {
		return broker.New(cfg, broker.Deps{FS: env.FS, Listen: env.Listen, Dial: env.Dial, Logger: env.Logger, NoReserve: true, OwnsProcess: true})
	}
	c := &bundleCluster{Cluster: testnodes.New(t, newBroker, "controlled.shutdown.enable", "false", "broker.session.timeout.ms", "60000")}
	c.Logger = slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	for i, r := range roles {
		c.AddNode(i+1, r)
	}
	return c
}

// start starts all nodes, with more settings as NAME=VALUE.
func (c *bundleCluster) start(settings ...string) {
	for _, s := range settings {
		c.Settings = append(c.Settings, inproc.Settings(strings.SplitN(s, "=", 2)...)...)
	}
	c.StartNodes(c.Nodes...)
}

// plainLogins are the settings of a cluster with the super user root, and the user guest.
var plainLogins = []string{
	"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
	"inter.broker.listener.name=PLAINTEXT",
	"sasl.enabled.mechanisms=PLAIN",
	`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_root="` + canary + `-root" user_guest="` + canary + `-guest";`,
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:root",
}

func loginOf(user string) clientsec.Settings {
	return clientsec.Settings{"security.protocol": "SASL_PLAINTEXT", clientsec.Mechanism: "PLAIN", clientsec.Username: user, clientsec.Password: canary + "-" + user}
}

func bundleOptions(address string, login clientsec.Settings) bundle.Options {
	env := &command.Env{Stdout: io.Discard, Stderr: io.Discard}
	return bundle.Options{Brokers: &remote.Brokers{Env: env, Addrs: address, Timeout: time.Minute, Settings: login}, BytesMax: 1 << 30}
}

// unpacked is an archive, with its profiles decompressed too.
type unpacked struct {
	*bundle.Manifest
	t     *testing.T
	texts map[string]string
}

func collectBundle(t *testing.T, opts bundle.Options) unpacked {
	t.Helper()
	var packed bytes.Buffer
	m, err := bundle.Collect(t.Context(), &packed, opts)
	testclient.Must(t, err)
	return unpackArchive(t, m, &packed)
}

func unpackArchive(t *testing.T, m *bundle.Manifest, packed io.Reader) unpacked {
	t.Helper()
	r, err := gzip.NewReader(packed)
	testclient.Must(t, err)
	u := unpacked{Manifest: m, t: t, texts: make(map[string]string)}
	for files := tar.NewReader(r); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return u
		}
		testclient.Must(t, err)
		data, err := io.ReadAll(files)
		if err == nil && strings.HasSuffix(h.Name, ".pprof") {
			data, err = gunzip(data)
		}
		testclient.Must(t, err)
		u.texts[strings.TrimPrefix(h.Name, "moldau-bundle/")] = string(data)
	}
}

func gunzip(packed []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func (u unpacked) has(path string, texts ...string) {
	u.t.Helper()
	for _, text := range texts {
		if !strings.Contains(u.texts[path], text) {
			u.t.Errorf("%s lacks %s: %.300s\nmissing: %v", path, text, u.texts[path], u.Missing)
		}
	}
}

func (u unpacked) lacks(path, cause string) {
	u.t.Helper()
	if u.Complete || !slices.ContainsFunc(u.Missing, func(g bundle.Gap) bool { return g.Path == path && strings.Contains(g.Cause, cause) }) {
		u.t.Errorf("%s is not missing for %q: %v", path, cause, u.Missing)
	}
}
