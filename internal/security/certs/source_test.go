package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/youmark/pkcs8"
	"golang.org/x/text/encoding/unicode"
	"software.sslmate.com/src/go-pkcs12"
)

// Stores that keytool and openssl make are tested by test/compat/pki/run.sh.

const password = "hunter2"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func issueFor(ca *Authority, name string, hosts ...string) Pair {
	return must(ca.Issue(Request{Subject: pkix.Name{CommonName: name}, Hosts: hosts}))
}

func write(t testing.TB, path string, content []byte) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func leafName(s *Source) string {
	chain, _ := s.Certificates()
	return chain[0].Subject.CommonName
}

// keystores returns one key and certificate in every format, all protected by password.
func keystores(t testing.TB) map[string][]byte {
	ca := must(NewAuthority("ca"))
	pair := issueFor(ca, "node")
	c := must(readPEMKey(pair.Keystore(), ""))
	store, jks := keystore.New(), new(bytes.Buffer)
	entry := keystore.PrivateKeyEntry{PrivateKey: must(x509.MarshalPKCS8PrivateKey(c.key)), CertificateChain: []keystore.Certificate{{Type: "X509", Content: c.certs[0].Raw}}}
	if err := errors.Join(store.SetPrivateKeyEntry("Node", entry, []byte(password)), store.Store(jks, []byte(password))); err != nil {
		t.Fatal(err)
	}
	encrypted := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: must(pkcs8.MarshalPrivateKey(c.key, []byte(password), nil))})
	plain := string(pair.Keystore())
	return map[string][]byte{
		"PEM":             []byte(plain),
		"PEM, CA first":   []byte(string(ca.Pair().Certificate) + string(pair.Certificate) + "Bag Attributes\n" + string(pair.Key)),
		"PEM, Notepad":    []byte("\ufeff" + strings.TrimSpace(strings.ReplaceAll(plain, "\n", "\r\n"))),
		"PEM, UTF-16":     must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes([]byte(plain))),
		"PEM on one line": []byte(strings.ReplaceAll(plain, "\n", " ")),
		"secret PEM":      append(encrypted, pair.Certificate...),
		"secret JKS":      jks.Bytes(),
		"secret PKCS12":   must(pkcs12.Modern2023.Encode(c.key, c.certs[0], []*x509.Certificate{ca.cert}, password)),
	}
}

func TestKeystoreFormats(t *testing.T) {
	for name, content := range keystores(t) {
		open := func(content []byte, password string) (*Source, error) {
			path := write(t, filepath.Join(t.TempDir(), "store"), content)
			return Open(Settings{Keystore: Store{Type: "JKS", Location: path, Password: password}, KeyPassword: password}, nil)
		}
		if s, err := open(content, password); err != nil || leafName(s) != "node" {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := open(content[:len(content)-30], password); err == nil || !strings.HasPrefix(err.Error(), "ssl.keystore.location: ") {
			t.Errorf("%s, truncated: %v", name, err)
		}
		if !strings.HasPrefix(name, "secret") {
			continue
		}
		if _, err := open(content, "wrong-one"); err == nil || !strings.Contains(err.Error(), "password") || strings.Contains(err.Error(), "wrong-one") {
			t.Errorf("%s, wrong password: %v", name, err)
		}
	}
}

func TestSettingsThatAreRejected(t *testing.T) {
	ca := must(NewAuthority("ca"))
	a, b := issueFor(ca, "a"), issueFor(ca, "b")
	for want, s := range map[string]Settings{
		"no certificate matches the private key": {Key: string(a.Key), CertificateChain: string(b.Certificate)},
		"without its certificate":                {Key: string(a.Key)},
		"holds 2 private keys":                   {Key: string(a.Key) + string(b.Key), CertificateChain: string(a.Certificate)},
		"must be the path of a file":             {Keystore: Store{Location: string(a.Keystore())}},
		"is not a regular file":                  {Truststore: Store{Location: t.TempDir()}},
		"holds no certificate":                   {TrustedCertificates: string(a.Key)},
		"not in PEM, PKCS12 or JKS format":       {TrustedCertificates: "hello"},
		`"PKCS11" is not supported`:              {Keystore: Store{Type: "PKCS11"}},
		"no listed suite is supported":           {CipherSuites: []string{"TLS_RSA_WITH_RC4_128_SHA"}},
	} {
		_, err := Open(s, nil)
		if secret := strings.Split(string(a.Key), "\n")[2]; err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The layout is that of a Kubernetes secret volume: the files are links through ..data, which is
// swapped for a link to another directory.
func TestReload(t *testing.T) {
	ca, dir := must(NewAuthority("ca")), t.TempDir()
	publish := func(version string, certificate, key []byte) {
		write(t, filepath.Join(dir, version, "tls.crt"), certificate)
		write(t, filepath.Join(dir, version, "tls.key"), key)
		if err := errors.Join(os.Symlink(version, filepath.Join(dir, "..tmp")), os.Rename(filepath.Join(dir, "..tmp"), filepath.Join(dir, "..data"))); err != nil {
			t.Fatal(err)
		}
	}
	first, second := issueFor(ca, "first"), issueFor(ca, "second")
	expired := must(ca.Issue(Request{NotAfter: time.Now().Add(-time.Minute)}))
	publish("0", first.Certificate, first.Key)
	settings := Settings{CertificateFile: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key")}
	if err := errors.Join(os.Symlink("..data/tls.crt", settings.CertificateFile), os.Symlink("..data/tls.key", settings.KeyFile)); err != nil {
		t.Fatal(err)
	}
	var reported []error
	s := must(Open(settings, func(err error) { reported = append(reported, err) }))
	for i, step := range []struct {
		name             string
		certificate, key []byte
		serves           string
	}{
		{"mismatched", second.Certificate, first.Key, "first"},
		{"half-written", second.Certificate[:200], second.Key, "first"},
		{"empty", nil, second.Key, "first"},
		{"expired", expired.Certificate, expired.Key, "first"},
		{"complete", second.Certificate, second.Key, "second"},
	} {
		publish(step.name, step.certificate, step.key)
		failed := errors.Join(s.Reload(), s.Reload()) != nil
		if leafName(s) != step.serves || failed != (step.serves == "first") || s.Failing() != failed || len(reported) != i+1 {
			t.Fatalf("%s: serves %s, reported %v", step.name, leafName(s), reported)
		}
	}
}

// connect runs a handshake over loopback, and returns the client's state and both sides' errors.
func connect(t *testing.T, server, client Settings, host string) (tls.ConnectionState, error) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	served := make(chan error)
	go func() {
		conn := tls.Server(must(l.Accept()), must(Open(server, nil)).Server(tls.NoClientCert))
		defer conn.Close()
		served <- conn.Handshake()
	}()
	conn, err := must(Open(client, nil)).Handshake(t.Context(), must(net.Dial("tcp", l.Addr().String())), net.JoinHostPort(host, "1"))
	if err != nil {
		return tls.ConnectionState{}, errors.Join(err, <-served)
	}
	defer conn.Close()
	return conn.ConnectionState(), <-served
}

func serving(p Pair) Settings {
	return Settings{Key: string(p.Key), CertificateChain: string(p.Certificate)}
}

func TestClientVerifiesTheServer(t *testing.T) {
	ca, other := must(NewAuthority("ca")), must(NewAuthority("ca"))
	for _, c := range []struct {
		name     string
		pair     Pair
		host     string
		skip, ok bool
	}{
		{"name", issueFor(ca, "x", "a.example"), "a.example", false, true},
		{"address", issueFor(ca, "x", "::1"), "::1", false, true},
		{"other name", issueFor(ca, "x", "a.example"), "b.example", false, false},
		{"other name, unchecked", issueFor(ca, "x", "a.example"), "b.example", true, true},
		{"common name", issueFor(ca, "a.example"), "a.example", false, true},
		{"other common name", issueFor(ca, "a.example"), "b.example", false, false},
		{"common name beside DNS names", issueFor(ca, "b.example", "a.example"), "b.example", false, false},
		{"address as common name", issueFor(ca, "127.0.0.1"), "127.0.0.1", false, false},
		{"other authority", issueFor(other, "x", "a.example"), "a.example", false, false},
		{"other authority, name unchecked", issueFor(other, "x", "a.example"), "a.example", true, false},
	} {
		_, err := connect(t, serving(c.pair), Settings{TrustedCertificates: string(ca.Pair().Certificate), SkipHostnameCheck: c.skip}, c.host)
		if (err == nil) != c.ok {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestProtocolsAndCipherSuites(t *testing.T) {
	ca := must(NewAuthority("ca"))
	const ecdsa256 = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	for _, c := range []struct {
		protocols, suites, clientProtocols string
		version                            uint16 // 0 if the handshake fails
	}{
		{"", "", "", tls.VersionTLS13},
		{"TLSv1.2,TLSv1.1", "", "", tls.VersionTLS12},
		{"TLSv1.3", "", "TLSv1.2", 0},
		{"", ecdsa256 + ",TLS_UNKNOWN", "", tls.VersionTLS12},
		{"", "TLS_AES_128_GCM_SHA256,TLS_CHACHA20_POLY1305_SHA256", "", tls.VersionTLS13},
		{"", ecdsa256 + ",TLS_AES_256_GCM_SHA384", "", tls.VersionTLS12},
		{"", "TLS_AES_128_GCM_SHA256", "TLSv1.2", 0},
		{"", "TLS_AES_256_GCM_SHA384", "", 0}, // Go never prefers it, and may not use another
	} {
		split := func(s string) []string { return strings.Fields(strings.ReplaceAll(s, ",", " ")) }
		server := serving(issueFor(ca, "x", "a.example"))
		server.Protocols, server.CipherSuites = split(c.protocols), split(c.suites)
		state, err := connect(t, server, Settings{TrustedCertificates: string(ca.Pair().Certificate), Protocols: split(c.clientProtocols)}, "a.example")
		switch {
		case (err != nil) != (c.version == 0):
			t.Errorf("%+v: %v", c, err)
		case err == nil && (state.Version != c.version || c.suites != "" && !strings.Contains(c.suites, tls.CipherSuiteName(state.CipherSuite))):
			t.Errorf("%+v: got version %x, %s", c, state.Version, tls.CipherSuiteName(state.CipherSuite))
		}
	}
}

func FuzzPEM(f *testing.F) {
	f.Add(keystores(f)["PEM, CA first"])
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := readPEMKey(data, ""); err == nil && c.key == nil {
			t.Fatal("no key and no error")
		}
	})
}

func TestAnonymousClient(t *testing.T) {
	ca, other := must(NewAuthority("ca")), must(NewAuthority("other"))
	own := issueFor(ca, "own", "own.example")
	open := func(chain string) *Source {
		return must(Open(Settings{Key: string(own.Key), CertificateChain: chain, TrustedCertificates: string(other.Pair().Certificate)}, nil))
	}
	alone, withIssuer := open(string(own.Certificate)), open(string(own.Certificate)+string(ca.Pair().Certificate))
	for i, test := range []struct {
		source   *Source
		server   Pair
		accepted bool
	}{
		{alone, own, true},
		{alone, issueFor(other, "peer", "peer.example"), true},
		{alone, issueFor(ca, "peer", "peer.example"), false},
		{withIssuer, issueFor(ca, "peer", "peer.example"), true},
		{withIssuer, issueFor(ca, "third", "third.example"), false},
		{withIssuer, issueFor(must(NewAuthority("ca")), "peer", "peer.example"), false},
	} {
		c := test.source.AnonymousClient("peer.example")
		err := c.VerifyConnection(tls.ConnectionState{PeerCertificates: must(readPEMKey(test.server.Keystore(), "")).certs})
		if (err == nil) != test.accepted || len(c.Certificates) > 0 {
			t.Errorf("case %d: %v, with %d client certificates", i, err, len(c.Certificates))
		}
	}
}
