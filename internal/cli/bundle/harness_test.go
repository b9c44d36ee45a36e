package bundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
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
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/security/clientsec"
)

var (
	controllerOnly = config.Roles{Controller: true}
	brokerOnly     = config.Roles{Broker: true}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type testCluster struct {
	*inproc.Cluster[*broker.Broker]
	log clitest.Buffer // what the nodes log, without redaction
}

// newCluster lays out nodes with the ids from 1.
func newCluster(t *testing.T, roles ...config.Roles) *testCluster {
	c := new(testCluster)
	c.Cluster = &inproc.Cluster[*broker.Broker]{
		Logger:   slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Settings: inproc.Settings("controlled.shutdown.enable", "false", "broker.session.timeout.ms", "60000"),
		New: func(cfg *config.Broker, env inproc.Env) (*broker.Broker, error) {
			return broker.New(cfg, broker.Deps{FS: env.FS, Listen: env.Listen, Dial: env.Dial, Logger: env.Logger, NoReserve: true, OwnsProcess: true})
		},
	}
	t.Cleanup(func() { must(t, c.Close()) })
	for i, r := range roles {
		_, err := c.Add(i+1, r)
		must(t, err)
	}
	return c
}

// start starts all nodes, with more settings as NAME=VALUE.
func (c *testCluster) start(t *testing.T, settings ...string) {
	t.Helper()
	for _, s := range settings {
		c.Settings = append(c.Settings, inproc.Settings(strings.SplitN(s, "=", 2)...)...)
	}
	must(t, inproc.Start(t.Context(), c.Nodes...))
}

// secured are the settings of a cluster with the super user root, and the user guest.
var secured = []string{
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

func optionsFor(address string, login clientsec.Settings) Options {
	env := &command.Env{Stdout: io.Discard, Stderr: io.Discard}
	return Options{Brokers: &remote.Brokers{Env: env, Addrs: address, Timeout: time.Minute, Settings: login}, BytesMax: 1 << 30}
}

// unpacked is an archive, with its profiles decompressed too.
type unpacked struct {
	*Manifest
	t     *testing.T
	texts map[string]string
}

func collect(ctx context.Context, t *testing.T, opts Options) unpacked {
	t.Helper()
	var packed bytes.Buffer
	m, err := Collect(ctx, &packed, opts)
	must(t, err)
	return unpackArchive(t, m, &packed)
}

func unpackArchive(t *testing.T, m *Manifest, packed io.Reader) unpacked {
	t.Helper()
	r, err := gzip.NewReader(packed)
	must(t, err)
	u := unpacked{Manifest: m, t: t, texts: make(map[string]string)}
	for files := tar.NewReader(r); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return u
		}
		must(t, err)
		data, err := io.ReadAll(files)
		if err == nil && strings.HasSuffix(h.Name, ".pprof") {
			data, err = unpack(data)
		}
		must(t, err)
		u.texts[strings.TrimPrefix(h.Name, folder)] = string(data)
	}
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
	if u.Complete || !slices.ContainsFunc(u.Missing, func(g Gap) bool { return g.Path == path && strings.Contains(g.Cause, cause) }) {
		u.t.Errorf("%s is not missing for %q: %v", path, cause, u.Missing)
	}
}
