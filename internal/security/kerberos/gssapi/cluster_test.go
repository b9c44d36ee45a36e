package gssapi

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/security/auth/jaas"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/internal/security/kerberos"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func loginModule(keytab string, p kerberos.Principal) string {
	return fmt.Sprintf("%s required useKeyTab=true keyTab=%s principal=%q;", jaas.KerberosModule, jaas.Quote(keytab), p)
}

func clientSettings(more clientsec.Settings) clientsec.Settings {
	return clientsec.Settings{
		"security.protocol":    "SASL_PLAINTEXT",
		"sasl.mechanism":       "GSSAPI",
		"sasl.kerberos.config": "[libdefaults]\ndefault_realm = HOME\ndns_lookup_kdc = false",
	}.Override(more)
}

func TestOnlyAProcessGetsTheLoginOfItsEnvironment(t *testing.T) {
	r := newRealm(t)
	file := r.write("jaas.conf", []byte("KafkaClient { "+jaas.PlainModule+" required; "+loginModule(r.writeKeytab(alice, 1), alice)+" };"))
	t.Setenv("KRB5CCNAME", "FILE:"+r.write("cache", cacheOf(principal("bob@HOME"))))
	for _, c := range []struct {
		options  string
		settings clientsec.Settings
		want     string
	}{
		{want: "bob@HOME"},
		{want: "bob@HOME", settings: clientsec.Settings{"sasl.jaas.config": jaas.KerberosModule + " required useTicketCache=true;"}},
		{want: "alice@HOME", settings: clientsec.Settings{"sasl.jaas.file": file}},
		{want: "alice@HOME", options: "-Xmx1G -D" + jaas.FileProperty + "=" + file},
	} {
		t.Setenv("KAFKA_OPTS", c.options)
		s := clientSettings(c.settings)
		if got := must(clientsec.New(must(s.WithEnvironment(os.Getenv)))).Kerberos(); got != c.want {
			t.Errorf("%+v: the process is %s", c, got)
		}
		if borrowed, err := clientsec.New(s); err == nil {
			t.Errorf("%+v: a connector or a link would be %s", c, borrowed.Kerberos())
		}
	}
}

func TestALinkGetsOnlyItsOwnKeysAndNoTicketCache(t *testing.T) {
	r, shared := newRealm(t), keysOf(alice, 1, 2)
	shared.Entries = append(shared.Entries, keysOf(service, 3).Entries...)
	path := r.write("shared", must(shared.Marshal()))
	inlined := must(clientSettings(clientsec.Settings{"sasl.jaas.config": loginModule(path, alice)}).Inline())
	check(os.Remove(path))
	const name = "sasl.kerberos.keytab.secret"
	if inlined[name] != base64.StdEncoding.EncodeToString(must(keysOf(alice, 2).Marshal())) || !clientsec.IsSecret(name) {
		t.Errorf("got %q", inlined)
	}
	if got := must(clientsec.New(inlined)).Kerberos(); got != "alice@HOME" {
		t.Errorf("the link is %s", got)
	}
	_, err := clientSettings(clientsec.Settings{"sasl.kerberos.ticket.cache.file": r.write("cache", cacheOf(alice))}).Inline()
	wantError(t, err, "use a keytab")
}

// holding returns a client that has a ticket for a broker on loopback, and so needs no KDC.
func (r *realm) holding(t *ticket) *initiator {
	in := r.client(kerberos.Credentials{Principal: alice, KeytabFile: r.writeKeytab(alice, 1)})
	in.brokers["127.0.0.1"] = &brokerTicket{ticket: t, asked: t.end}
	return in
}

// wire is a connection to a broker, on which a test sends a login's frames itself.
type wire struct{ net.Conn }

func handshake(t *testing.T, address string, version int16) wire {
	w := wire{must(sockets.Dial(t.Context(), "tcp", address))}
	t.Cleanup(func() { _ = w.Close() })
	must(w.request(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: kerberos.Mechanism}))
	return w
}

func (w wire) request(req kmsg.Request) ([]byte, error) {
	must(w.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 7)))
	return w.read()
}

func (w wire) read() ([]byte, error) {
	var size uint32
	if err := binary.Read(w, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(w, int64(size)))
}

func TestLoginToABroker(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRealm(t)
		cluster := testcluster.Start(t,
			embedded.User("admin", "secret"),
			embedded.Config("listener.name.sasl_plaintext.sasl.enabled.mechanisms", "GSSAPI,SCRAM-SHA-512"),
			embedded.Config("sasl.jaas.file", r.write("jaas.conf", []byte("KafkaServer {"+loginModule(r.writeKeytab(service, 1), service)+"};"))),
			embedded.Config(kerberos.ConfSetting, r.write("krb5.conf", nil)))
		address := cluster.Addrs()[0]

		for version, want := range map[uint8]error{1: nil, 2: kerr.SaslAuthenticationFailed} {
			client := cluster.NewClient(kgo.SASL(r.holding(mint(alice, service, version, time.Now()))))
			if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client); !errors.Is(err, want) {
				t.Errorf("with key version %d: %v, want %v", version, err, want)
			}
		}

		// After SaslHandshake v0, the last token has no reply.
		raw, tokens := handshake(t, address, 0), oneWayTokens()
		must(raw.Write(slices.Concat(kbin.AppendBytes(nil, tokens[0]), kbin.AppendBytes(nil, tokens[1]))))
		must(raw.read())
		if response := must(raw.request(&kmsg.MetadataRequest{Version: 4})); !bytes.HasPrefix(response, []byte{0, 0, 0, 7}) {
			t.Errorf("the first request got %q", response)
		}

		// A replay gets no error code, on which Java's client would give up.
		if response, err := handshake(t, address, 1).request(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: tokens[0]}); err == nil {
			t.Errorf("a replay got %q", response)
		}
	})
}
