package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// stores is a directory with a key store and a trust store in PEM format.
type stores struct {
	t   *testing.T
	dir string
}

func newAuthority(t *testing.T, name string) *certs.Authority {
	t.Helper()
	ca, err := certs.NewAuthority(name)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// newStores returns stores that trust ca and have its certificate for a host.
func newStores(t *testing.T, ca *certs.Authority, host string) stores {
	s := stores{t, t.TempDir()}
	s.trust(ca)
	s.issue(ca, certs.Request{Subject: pkix.Name{CommonName: "first"}, Hosts: []string{host}})
	return s
}

func (s stores) write(name string, content []byte) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), content, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s stores) trust(authorities ...*certs.Authority) {
	var all []byte
	for _, ca := range authorities {
		all = append(all, ca.Pair().Certificate...)
	}
	s.write("ca.pem", all)
}

func (s stores) issue(ca *certs.Authority, r certs.Request) {
	s.t.Helper()
	pair, err := ca.Issue(r)
	if err != nil {
		s.t.Fatal(err)
	}
	s.write("node.pem", pair.Keystore())
}

func (s stores) settings() []string {
	return []string{"ssl.keystore.location", filepath.Join(s.dir, "node.pem"), "ssl.truststore.location", filepath.Join(s.dir, "ca.pem")}
}

func (s stores) open() *certs.Source {
	s.t.Helper()
	source, err := certs.Open(certs.Settings{
		Keystore: certs.Store{Location: filepath.Join(s.dir, "node.pem")}, Truststore: certs.Store{Location: filepath.Join(s.dir, "ca.pem")},
	}, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return source
}

// secret writes a cluster secret and returns its setting.
func (s stores) secret() []string {
	s.write("secret", []byte(peer.NewSecret().Text()))
	return []string{"cluster.secret.file", filepath.Join(s.dir, "secret")}
}

func dialTLS(source *certs.Source) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := sockets.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		secured, err := source.Handshake(ctx, conn, address)
		if err != nil {
			return nil, err
		}
		return secured, nil
	}
}

// sequence writes numbered records to a topic, one at a time, until it is finished.
type sequence struct {
	t       *testing.T
	topic   string
	written atomic.Int64
	done    atomic.Bool
	running sync.WaitGroup
}

func startSequence(t *testing.T, cl *kgo.Client, topic string) *sequence {
	s := &sequence{t: t, topic: topic}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(func() { s.done.Store(true); cancel(); s.running.Wait() })
	s.running.Go(func() {
		for ; !s.done.Load(); time.Sleep(2 * time.Millisecond) {
			record := &kgo.Record{Topic: topic, Value: []byte(strconv.FormatInt(s.written.Load(), 10))}
			if err := cl.ProduceSync(ctx, record).FirstErr(); err != nil {
				t.Errorf("writing record %s: %v", record.Value, err)
				return
			}
			s.written.Add(1)
		}
	})
	return s
}

func (s *sequence) awaitProgress() {
	s.t.Helper()
	before := s.written.Load()
	wait.Until(s.t, "more acknowledged writes", func() bool { return s.written.Load() > before+5 })
}

// finish stops writing and checks that reader gets every acknowledged record once, in order.
func (s *sequence) finish(reader *kgo.Client) {
	s.t.Helper()
	s.done.Store(true)
	s.running.Wait()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	reader.AddConsumeTopics(s.topic)
	for next := int64(0); next < s.written.Load(); {
		fetches := reader.PollFetches(ctx)
		if ctx.Err() != nil {
			s.t.Fatalf("read %d of %d records", next, s.written.Load())
		}
		for _, r := range fetches.Records() {
			if string(r.Value) != strconv.FormatInt(next, 10) {
				s.t.Fatalf("record %d is %s", next, r.Value)
			}
			next++
		}
	}
}

// failures fails the test for any connection or request that fails, even if the client retries it.
type failures struct {
	t   *testing.T
	off atomic.Bool
}

func (f *failures) note(err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !f.off.Load() { // a consumer cancels its own fetches
		f.t.Errorf("a request failed: %v", err)
	}
}

func (f *failures) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	f.note(err)
}

func (f *failures) OnBrokerE2E(_ kgo.BrokerMetadata, _ int16, e2e kgo.BrokerE2E) { f.note(e2e.Err()) }

// awaitISR waits until all three nodes are in the ISR of a topic's only partition, as each sees it.
func awaitISR(c *cluster, topic string) {
	c.t.Helper()
	wait.Until(c.t, "a full ISR", func() bool {
		for _, b := range c.nodes {
			if t, ok := b.metadata.Image().Topic(topic); !ok || len(t.Partitions[0].ISR) != 3 {
				return false
			}
		}
		return true
	})
}

// servedName connects anew and returns the common name in the node's certificate.
func servedName(t *testing.T, source *certs.Source, address string) string {
	t.Helper()
	conn, err := dialTLS(source)(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName
}

// A cluster with mutual TLS on every listener moves to another authority while one client writes
// and another keeps opening connections. No connection and no request fails.
func TestTLSCertificatesRotateUnderLoad(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		oldCA, newCA := newAuthority(t, "old"), newAuthority(t, "new")
		nodes, user := newStores(t, oldCA, "127.0.0.1"), newStores(t, oldCA, "client")
		user.trust(oldCA, newCA)
		c.addSettings(append(append(nodes.settings(), nodes.secret()...), "ssl.client.auth", "required",
			"listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:SSL", "http.listener", "127.0.0.1:0")...)
		c.start(0, 1, 2)
		source, watch := user.open(), &failures{t: t}
		defer watch.off.Store(true)
		options := []kgo.Opt{kgo.Dialer(dialTLS(source)), kgo.WithHooks(watch)}
		writer := c.client(0, options...)
		if _, err := kadm.NewClient(writer).CreateTopic(t.Context(), 1, 3, nil, "load"); err != nil {
			t.Fatal(err)
		}
		awaitISR(c, "load")
		load := startSequence(t, writer, "load")
		load.running.Go(func() {
			for i := 0; !load.done.Load(); i++ {
				cl, _ := kgo.NewClient(kgo.Dialer(dialTLS(source)), kgo.SeedBrokers(c.clients[i%3]), kgo.RequestRetries(0))
				watch.note(cl.Ping(context.Background()))
				cl.Close()
				time.Sleep(20 * time.Millisecond)
			}
		})
		reloadAll := func() (err error) {
			for _, b := range c.nodes {
				for _, s := range b.certificates {
					err = errors.Join(err, s.Reload())
				}
			}
			load.awaitProgress()
			return err
		}

		nodes.write("node.pem", newCA.Pair().Key[:100])
		if reloadAll() == nil || servedName(t, source, c.clients[0]) != "first" || scrape(t, c.nodes[0])[`moldau_tls_reload_failing{listener="PLAINTEXT"}`] != 1 {
			t.Fatal("a half-written key store was not reported, or has replaced the certificate")
		}
		nodes.issue(oldCA, certs.Request{Subject: pkix.Name{CommonName: "first"}, Hosts: []string{"127.0.0.1"}})
		nodes.trust(oldCA, newCA)
		if err := reloadAll(); err != nil {
			t.Fatal(err)
		}
		expiry := time.Now().Add(48 * time.Hour)
		nodes.issue(newCA, certs.Request{Subject: pkix.Name{CommonName: "second"}, Hosts: []string{"127.0.0.1"}, NotAfter: expiry})
		for _, address := range c.clients { // nothing but new connections causes this reload
			wait.Until(t, "the new certificate", func() bool { time.Sleep(50 * time.Millisecond); return servedName(t, source, address) == "second" })
		}
		if err := scrape(t, c.nodes[0]).differences(series{
			`moldau_tls_certificate_expiry_timestamp_seconds{listener="PLAINTEXT",store="keystore"}`: float64(expiry.Unix()),
			`moldau_tls_reload_failing{listener="PLAINTEXT"}`:                                        0,
		}); err != nil {
			t.Error(err)
		}
		user.issue(newCA, certs.Request{Subject: pkix.Name{CommonName: "client"}})
		if err := errors.Join(source.Reload(), reloadAll()); err != nil {
			t.Fatal(err)
		}
		load.finish(c.client(1, options...))

		watch.off.Store(true)
		nodes.trust(newCA)
		c.stop(2)
		c.start(2) // trusts only the new authority
		awaitISR(c, "load")
	})
}

// The three rolling restarts of docs/operate/tls.md take a plaintext cluster to TLS while it is written to.
func TestTLSByRollingRestarts(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		s := newStores(t, newAuthority(t, "ca"), "127.0.0.1")
		secure := []string{c.FreeAddr(), c.FreeAddr(), c.FreeAddr()}
		c.start(0, 1, 2)
		c.unfenced(0, 1, 2, 3)
		writer := c.client(0, kgo.MetadataMinAge(20*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
		if _, err := kadm.NewClient(writer).CreateTopic(t.Context(), 1, 3, nil, "load"); err != nil {
			t.Fatal(err)
		}
		awaitISR(c, "load")
		load := startSequence(t, writer, "load")
		// The writer's listener stays, so that one client witnesses all steps.
		for _, step := range [][2]string{{"PLAINTEXT", "accept"}, {"SSL", "connect"}, {"SSL", "none"}} {
			for i, n := range c.Nodes {
				c.stop(i)
				n.Settings = inproc.Settings(append(s.settings(),
					"listeners", fmt.Sprintf("PLAINTEXT://%s,SSL://%s,CONTROLLER://%s", n.Addr, secure[i], n.ControllerAddr),
					"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL",
					"inter.broker.listener.name", step[0], "controller.tls.migration", step[1])...)
				c.start(i)
				awaitISR(c, "load")
				load.awaitProgress()
			}
		}
		load.finish(c.clientAt(secure[0], kgo.Dialer(dialTLS(s.open()))))

		registered, _ := c.nodes[0].metadata.Image().Broker(2)
		if e, _ := registered.Endpoint("SSL"); e.Protocol != 1 {
			t.Errorf("the SSL listener is registered with protocol %d", e.Protocol)
		}
		if err := c.nodes[0].nodes.greet(t.Context(), route{address: c.Nodes[1].ControllerAddr}, 2, peer.ChannelBroker); !errors.Is(err, peer.ErrTLS) {
			t.Errorf("a plaintext hello after the migration: %v", err)
		}
	})
}

// A node joins over TLS, and fails at once if the controller's certificate is for another host.
func TestTLSJoinVerifiesTheHostName(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings(append(newStores(t, newAuthority(t, "ca"), "localhost").settings(),
			"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL", "ssl.endpoint.identification.algorithm", "")...)
		c.start(0, 1, 2)
		joiner := c.AddNode(4, config.Roles{Broker: true})
		join := func(address string, more ...string) error {
			joiner.Settings = inproc.Settings(append(more, "controller.quorum.voters", "", "controller.quorum.join", address)...)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return joiner.Start(ctx)
		}
		address := c.Nodes[0].ControllerAddr
		if err := join(address, "ssl.endpoint.identification.algorithm", "https"); err == nil || !strings.Contains(err.Error(), "cannot validate certificate for 127.0.0.1") {
			t.Errorf("joining at a host that the certificate does not name: %v", err)
		}
		if err := join(address, "listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"); err == nil || !strings.Contains(err.Error(), "listener uses TLS") {
			t.Errorf("joining in plaintext: %v", err)
		}
		if err := join(address); err != nil {
			t.Fatal(err)
		}
		c.unfenced(0, 1, 2, 3, 4)
	})
}

func TestMayBePublic(t *testing.T) {
	for host, want := range map[string]bool{
		"": true, "0.0.0.0": true, "::": true, "203.0.113.7": true, "kafka.example.com": true,
		"localhost": false, "127.0.0.1": false, "::1": false, "10.1.2.3": false, "fd00::1": false,
	} {
		if mayBePublic(host) != want {
			t.Errorf("mayBePublic(%q) is not %v", host, want)
		}
	}
}
