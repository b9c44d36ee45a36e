package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// saslSettings turn the harness's listener into one with SASL, on which admin has the password "first".
func saslSettings(more ...string) []string {
	return append([]string{
		"listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"listener.name.plaintext.plain.sasl.jaas.config", `org.apache.kafka.common.security.plain.PlainLoginModule required user_listed="secret";`,
		"connection.failed.authentication.delay.ms", "1",
		"bootstrap.admin.user", "admin", "bootstrap.admin.password", "first",
	}, more...)
}

func scram256(user, password string) sasl.Mechanism {
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
}

func scram512(user, password string) sasl.Mechanism {
	return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
}

// logsIn reports whether a new connection to addr is admitted or rejected with Kafka's error.
func (h *harness) logsIn(addr string, m sasl.Mechanism) bool {
	h.t.Helper()
	cl := h.clientAt(addr, kgo.SASL(m))
	defer cl.Close()
	_, err := cl.SeedBrokers()[0].Request(h.t.Context(), kmsg.NewPtrMetadataRequest())
	if err != nil && !errors.Is(err, kerr.SaslAuthenticationFailed) {
		h.t.Fatal(err)
	}
	return err == nil
}

// awaitLogin waits until every node admits, or rejects, a client.
func (h *harness) awaitLogin(m sasl.Mechanism, want bool) {
	h.t.Helper()
	for _, n := range h.Nodes {
		what := fmt.Sprintf("a login with %s on node %d to become %v", m.Name(), n.ID, want)
		wait.Until(h.t, what, func() bool { return h.logsIn(n.Addr, m) == want })
	}
}

// setPassword deletes the credential if password is "".
func (h *harness) setPassword(cl *kgo.Client, user string, m kadm.ScramMechanism, password string) {
	h.t.Helper()
	deletions, upsertions := []kadm.DeleteSCRAM{{User: user, Mechanism: m}}, []kadm.UpsertSCRAM(nil)
	if password != "" {
		deletions, upsertions = nil, []kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: password}}
	}
	altered, err := kadm.NewClient(cl).AlterUserSCRAMs(h.t.Context(), deletions, upsertions)
	if err = errors.Join(err, altered.Error()); err != nil {
		h.t.Fatal(err)
	}
}

func TestFirstAdminIsCreatedOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		h := newHarness(t, saslSettings()...)
		n := h.AddNode(1, inproc.Combined)
		h.StartNodes(n)
		listed := plain.Auth{User: "listed", Pass: "secret"}.AsMechanism()
		if !h.logsIn(n.Addr, scram256("admin", "first")) || !h.logsIn(n.Addr, scram512("admin", "first")) || !h.logsIn(n.Addr, listed) {
			t.Fatal("the users of the settings cannot log in as soon as the broker serves")
		}
		if h.logsIn(n.Addr, plain.Auth{User: "admin", Pass: "first"}.AsMechanism()) {
			t.Fatal("a SCRAM user logged in with PLAIN, which was not enabled")
		}
		change := func(m kadm.ScramMechanism, password string) {
			cl := h.clientAt(n.Addr, kgo.SASL(listed))
			h.setPassword(cl, "admin", m, password)
			cl.Close()
			h.StopNodes(n)
			h.StartNodes(n)
		}
		change(kadm.ScramSha256, "second")
		if h.logsIn(n.Addr, scram256("admin", "first")) || !h.logsIn(n.Addr, scram256("admin", "second")) {
			t.Fatal("a restart brought the first password back")
		}
		change(kadm.ScramSha256, "")
		change(kadm.ScramSha512, "")
		if h.logsIn(n.Addr, scram256("admin", "first")) || h.logsIn(n.Addr, scram512("admin", "first")) {
			t.Fatal("a restart brought the deleted user back")
		}
	})
}

// saslLoad produces to a topic, and counts every request and connection that fails, retried or not.
type saslLoad struct {
	produced, logins, failures atomic.Int64
}

func (l *saslLoad) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if key == kmsg.SASLHandshake.Int16() {
		l.logins.Add(1)
	}
	if e.Err() != nil {
		l.failures.Add(1)
	}
}

// run produces until the returned function is called, which waits for all outstanding records.
func (l *saslLoad) run(h *harness, m sasl.Mechanism) (stop func()) {
	cl := h.clientAt(h.Nodes[0].Addr, kgo.SASL(m), kgo.WithHooks(l), kgo.DefaultProduceTopic("load"),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0), kgo.MaxBufferedRecords(20), kgo.DisableClientMetrics())
	ctx, cancel := context.WithCancel(h.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			cl.Produce(h.t.Context(), kgo.StringRecord("x"), func(_ *kgo.Record, err error) {
				if l.produced.Add(1); err != nil {
					l.failures.Add(1)
				}
			})
		}
	})
	h.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
		if err := cl.Flush(h.t.Context()); err != nil {
			h.t.Error(err)
		}
	}
}

// advance waits for 100 more records.
func (l *saslLoad) advance(t *testing.T) {
	t.Helper()
	goal := l.produced.Load() + 100
	wait.Until(t, "the producers to advance", func() bool { return l.produced.Load() >= goal })
}

// The steps are those of docs/operate/authentication.md.
func TestPasswordIsRotatedUnderLoad(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "cluster.secret")
		if err := os.WriteFile(secret, []byte(peer.NewSecret().Text()), 0o600); err != nil {
			t.Fatal(err)
		}
		h := newHarness(t, saslSettings("cluster.secret.file", secret)...)
		for id := 1; id <= 3; id++ {
			h.AddNode(id, inproc.Combined)
		}
		h.StartNodes(h.Nodes...)
		admin := h.clientAt(h.Nodes[1].Addr, kgo.SASL(scram512("admin", "first")))
		if _, err := kadm.NewClient(admin).CreateTopic(t.Context(), 3, 3, nil, "load"); err != nil {
			t.Fatal(err)
		}
		var load saslLoad
		var stopOld func()
		mechanisms := []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}
		logins := []func(user, password string) sasl.Mechanism{scram256, scram512}
		for i := range 3 {
			password := "password-" + strconv.Itoa(i)
			h.setPassword(admin, "app", mechanisms[i%2], password)
			h.awaitLogin(logins[i%2]("app", password), true)
			if i > 0 {
				load.advance(t)
				h.awaitLogin(logins[(i-1)%2]("app", "password-"+strconv.Itoa(i-1)), true) // both work meanwhile
			}
			stop := load.run(&h, logins[i%2]("app", password))
			if i > 0 {
				stopOld()
				h.setPassword(admin, "app", mechanisms[(i-1)%2], "")
				h.awaitLogin(logins[(i-1)%2]("app", "password-"+strconv.Itoa(i-1)), false)
			}
			load.advance(t)
			stopOld = stop
		}
		stopOld()
		if failures := load.failures.Load(); failures > 0 || load.logins.Load() < 3 {
			t.Fatalf("%d failures for %d records and %d logins", failures, load.produced.Load(), load.logins.Load())
		}
	})
}
