package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/security/certs"
)

// pki is an authority whose errors fail the test.
type pki struct {
	t  testing.TB
	ca *certs.Authority
}

func newPKI(t testing.TB) pki {
	ca, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	return pki{t, ca}
}

// source trusts the authority, and has a certificate if the request has a name.
func (p pki) source(r certs.Request) *certs.Source {
	settings := certs.Settings{TrustedCertificates: string(p.ca.Pair().Certificate)}
	if r.Subject.CommonName != "" {
		pair, err := p.ca.Issue(r)
		if err != nil {
			p.t.Fatal(err)
		}
		settings.Key, settings.CertificateChain = string(pair.Key), string(pair.Certificate)
	}
	source, err := certs.Open(settings, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	return source
}

func named(name string) certs.Request {
	return certs.Request{Subject: pkix.Name{CommonName: name}, Hosts: []string{"localhost"}}
}

func (p pki) client(r certs.Request) *tls.Config { return p.source(r).Client("localhost") }

// tlsHarness is a server whose listeners have TLS.
type tlsHarness struct {
	*harness
	pki
	audit   *audit.Log
	audited *logBuffer
}

func newTLSHarness(t testing.TB, auth tls.ClientAuthType, serve func(*Exchange)) tlsHarness {
	h := tlsHarness{pki: newPKI(t), audited: &logBuffer{}}
	rules, err := certs.ParseRules("RULE:^CN=(a.*)$/$1/U")
	if err != nil {
		t.Fatal(err)
	}
	h.audit = audit.New(slog.New(slog.NewJSONHandler(h.audited, nil)), 1)
	listener := &TLS{Config: h.source(named("server")).Server(auth), Principal: rules.Principal, Audit: h.audit}
	h.harness = startWith(t, DefaultConfig(), Deps{Handler: &testHandler{serve}, TLS: map[string]*TLS{"PLAINTEXT": listener, "MEM": listener}}, slog.LevelInfo)
	return h
}

// wrappedListener hides its sockets, so that they get the portable transport.
type wrappedListener struct{ net.Listener }

func (l wrappedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return struct{ net.Conn }{nc}, err
}

// choppy writes in pieces of random sizes, so that records and their headers arrive in parts.
type choppy struct {
	net.Conn
	random *rand.Rand
}

func (c choppy) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), 1+c.random.IntN(1<<c.random.IntN(16)))
		if _, err := c.Conn.Write(rest[:n]); err != nil {
			return 0, err
		}
		rest = rest[n:]
	}
	return len(p), nil
}

// Pipelined requests of all sizes are answered in order and intact, whether the response is given
// at once, later or from a file.
func TestRealTLSCarriesRequests(t *testing.T) {
	file := patternFile(t)
	var released atomic.Int32
	serve := func(x *Exchange) {
		switch x.CorrelationID % 3 {
		case 0:
			echo(x)
		case 1:
			x.Defer()
			go echo(x)
		default:
			head := x.Buffer()
			x.ReplyBody(head, []Part{{At: len(head), Source: &fileSource{f: file, n: len(x.Body), released: &released}}})
		}
	}
	sizes := []int{1, 100, 16<<10 - 9, 16 << 10, 64 << 10, 100, 3, 131 << 10, 1 << 20, 9000, 3 << 20}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, portable := range []bool{false, true} {
			h := newTLSHarness(t, tls.NoClientCert, serve)
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			if portable {
				l = wrappedListener{l}
			}
			go h.srv.Serve(l, "PLAINTEXT")
			raw, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			config := h.client(certs.Request{})
			config.MaxVersion = version
			nc := tls.Client(choppy{raw, rand.New(rand.NewPCG(1, 2))}, config)
			go func() {
				for i := range 3 * len(sizes) {
					nc.Write(request(keyProduce, 3, int32(i), pattern(sizes[i%len(sizes)]))) // the reader notices a failure
				}
			}()
			for i := range 3 * len(sizes) {
				wantAnswer(t, nc, int32(i), pattern(sizes[i%len(sizes)]))
			}
			h.stop()
			wantClosed(t, nc)
			nc.Close()
		}
	}
}

// narrow is a transport that takes only a few bytes without a wait.
type narrow struct {
	transport
	takes int
}

func (n narrow) offer(p []byte) int { return n.transport.offer(p[:min(len(p), n.takes)]) }

// A response that was encrypted for an offer, and only partly taken, arrives exactly once.
func TestRealTLSOfferThatIsPartlyTaken(t *testing.T) {
	waiting := make(chan *Exchange)
	h := newTLSHarness(t, tls.NoClientCert, func(x *Exchange) {
		if s := x.Conn.tlsTransport.Load(); x.CorrelationID == 0 {
			s.under = narrow{s.under, 200}
		}
		x.Defer()
		waiting <- x
	})
	h.overTCP()
	defer h.stop()
	nc := tls.Client(h.dial(), h.client(certs.Request{}))
	defer nc.Close()
	for i, size := range []int{10, 1000, 10, 16000, 170, 171, 10} {
		mustWrite(t, nc, request(keyProduce, 3, int32(i), pattern(size)))
		x := <-waiting
		for x.Conn.phase.Load() != phaseIdle { // the reader would send it without an offer
			runtime.Gosched()
		}
		echo(x)
		wantAnswer(t, nc, int32(i), pattern(size))
	}
}

func tellPrincipal(x *Exchange) {
	x.ReplyBody(append(x.Buffer(), x.Conn.Identity().Principal.String()...), nil)
}

func TestRealTLSClientCertificates(t *testing.T) {
	expired := named("alice")
	expired.NotAfter = time.Now().Add(-time.Minute)
	for _, c := range []struct {
		name      string
		auth      tls.ClientAuthType
		cert      certs.Request
		foreign   bool
		principal string // "" if rejected
		cause     string
		alert     string
	}{
		{name: "valid", auth: tls.RequireAndVerifyClientCert, cert: named("alice"), principal: "User:ALICE"},
		{name: "not asked for", auth: tls.NoClientCert, cert: named("alice"), principal: "User:ANONYMOUS"},
		{name: "optional", auth: tls.VerifyClientCertIfGiven, principal: "User:ANONYMOUS"},
		{name: "missing", auth: tls.RequireAndVerifyClientCert, cause: "didn't provide a certificate", alert: "certificate required"},
		{name: "expired", auth: tls.RequireAndVerifyClientCert, cert: expired, cause: "has expired", alert: "expired certificate"},
		{name: "foreign", auth: tls.VerifyClientCertIfGiven, foreign: true, cause: "unknown authority", alert: "unknown certificate authority"},
		{name: "unmapped", auth: tls.RequireAndVerifyClientCert, cert: named("bob"), cause: "no rule of ssl.principal.mapping.rules", alert: "EOF"},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newTLSHarness(t, c.auth, tellPrincipal)
			h.overTCP()
			config := h.client(c.cert)
			if c.foreign {
				config.Certificates = newPKI(t).client(named("alice")).Certificates
			}
			nc := tls.Client(h.dial(), config)
			mustWrite(t, nc, request(keyMetadata, 1, 7, "x"))
			_, body, err := readResponse(nc)
			nc.Close()
			for h.srv.Stats().Connections > 0 {
				time.Sleep(time.Millisecond)
			}
			h.stop()
			h.audit.Close()
			logged, audited := h.log.lines(), h.audited.lines()
			if string(body) != c.principal || c.alert != "" && !strings.Contains(err.Error(), c.alert) {
				t.Fatalf("got %q, %v; want %q, %q", body, err, c.principal, c.alert)
			}
			if c.principal != "" {
				if logged[0] != "" || audited[0] != "" {
					t.Errorf("logged %q, audited %q", logged, audited)
				}
				return
			}
			wantOneLine(t, logged, c.cause, "peer=127.0.0.1:")
			wantOneLine(t, audited, c.cause, `"mechanism":"TLS"`, `"address":"127.0.0.1"`, `"outcome":"failed"`)
		})
	}
}

func wantOneLine(t *testing.T, lines []string, parts ...string) {
	t.Helper()
	if len(lines) != 1 || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(lines[0], part) }) {
		t.Errorf("got %q, want one line with %q", lines, parts)
	}
}

func TestTLSBadInput(t *testing.T) {
	record := func(body string) string {
		return "\x16\x03\x01" + string([]byte{byte(len(body) >> 8), byte(len(body))}) + body
	}
	for _, c := range []struct{ name, input, cause, reply string }{
		{"plaintext", string(request(keyMetadata, 1, 7, "x")), "plaintext on a TLS listener", unexpectedMessage},
		{"HTTP", "GET / HTTP/1.1\r\n\r\n", "plaintext on a TLS listener", unexpectedMessage},
		{"garbage", record("\x01\x00\x00\x03abc"), "TLS handshake failed", "\x15\x03"},
		{"silence", "", "did not complete within 10s", ""},
		{"stalled", record("\x01\x00\x10\x00abc"), "did not complete within 10s", ""},
		{"huge", record("\x01\x00\xff\xff") + strings.Repeat(record(pattern(16000)), 5), "larger than 65536 bytes", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newTLSHarness(t, tls.NoClientCert, echo)
				l := newMemListener()
				go h.srv.Serve(l, "MEM")
				nc := l.dial()
				if c.input != "" {
					go io.WriteString(nc, c.input)
				}
				if reply, _ := io.ReadAll(nc); !bytes.HasPrefix(reply, []byte(c.reply)) {
					t.Errorf("reply %q, want %q", reply, c.reply)
				}
				synctest.Wait()
				h.stop()
				wantOneLine(t, h.log.lines(), c.cause, "peer=")
			})
		})
	}
}

// A peer that stalls its handshake keeps neither other peers nor a stop waiting, and a health check
// that only connects is not logged.
func TestRealTLSHandshakesAreIndependent(t *testing.T) {
	h := newTLSHarness(t, tls.NoClientCert, echo)
	h.overTCP()
	stalled := h.dial()
	defer stalled.Close()
	mustWrite(t, stalled, []byte{recordTypeHandshake})
	h.dial().Close()
	nc := tls.Client(h.dial(), h.client(certs.Request{}))
	defer nc.Close()
	ask(t, nc, keyMetadata, "x")
	h.stop()
	if lines := h.log.lines(); lines[0] != "" {
		t.Errorf("logged %q", lines)
	}
}

// flipping corrupts what is written once it is on.
type flipping struct {
	net.Conn
	on bool
}

func (f *flipping) Write(p []byte) (int, error) {
	if f.on {
		flipped := bytes.Clone(p)
		flipped[len(p)-1] ^= 1
		return f.Conn.Write(flipped)
	}
	return f.Conn.Write(p)
}

func TestRealTLSRecordThatWasTamperedWith(t *testing.T) {
	h := newTLSHarness(t, tls.NoClientCert, echo)
	h.overTCP()
	raw := &flipping{Conn: h.dial()}
	defer raw.Close()
	nc := tls.Client(raw, h.client(certs.Request{}))
	ask(t, nc, keyMetadata, "x")
	raw.on = true
	mustWrite(t, nc, request(keyMetadata, 1, 8, "x"))
	var alert *net.OpError
	if _, _, err := readResponse(nc); !errors.As(err, &alert) || alert.Op != "remote error" {
		t.Errorf("got %v, want an alert", err)
	}
	h.stop()
	wantOneLine(t, h.log.lines(), "bad record MAC")
}

func TestRealTLSIdleConnectionHoldsNoPooledBuffer(t *testing.T) {
	conns := make(chan *Conn, 1)
	h := newTLSHarness(t, tls.NoClientCert, func(x *Exchange) { conns <- x.Conn; echo(x) })
	h.overTCP()
	nc := tls.Client(h.dial(), h.client(certs.Request{}))
	defer nc.Close()
	mustWrite(t, nc, request(keyProduce, 3, 1, pattern(1<<20)))
	wantAnswer(t, nc, 1, pattern(1<<20))
	c := <-conns
	for c.phase.Load() != phaseIdle {
		runtime.Gosched()
	}
	h.stop() // frees neither buffer, and lets the test look at them
	if r := &c.tlsTransport.Load().records; r.in != nil || r.takeOut() != nil {
		t.Error("an idle connection held a buffer")
	}
}
