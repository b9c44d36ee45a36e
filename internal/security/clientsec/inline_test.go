package clientsec

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/moldau/moldau/internal/security/auth/jaas"
	"github.com/moldau/moldau/internal/security/certs"
)

// inline returns the security of the inlined settings, once the files in dir are gone.
func inline(t *testing.T, s Settings, dir string) *Security {
	t.Helper()
	inlined, err := s.Inline()
	if err != nil {
		t.Fatal(err)
	}
	for name := range inlined {
		if files := inlined.Files(name); len(files) > 0 {
			t.Errorf("%s still names %s", name, files)
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	return must(New(inlined))
}

func TestInlineStores(t *testing.T) {
	ca := must(certs.NewAuthority("ca"))
	pair := must(ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "client"}}))
	parsed := must(tls.X509KeyPair(pair.Certificate, pair.Key))
	root := must(certs.ReadTrust(ca.Pair().Certificate, "")).Certificates
	var jks bytes.Buffer
	store := keystore.New()
	entry := keystore.PrivateKeyEntry{
		PrivateKey:       must(x509.MarshalPKCS8PrivateKey(parsed.PrivateKey)),
		CertificateChain: []keystore.Certificate{{Type: "X509", Content: parsed.Leaf.Raw}},
	}
	if store.SetPrivateKeyEntry("key", entry, []byte("secret")) != nil || store.Store(&jks, []byte("secret")) != nil {
		t.Fatal("cannot make a JKS store")
	}
	files := map[string][]byte{
		"key.jks":   jks.Bytes(),
		"key.p12":   must(pkcs12.Modern.Encode(parsed.PrivateKey, parsed.Leaf, nil, "secret")),
		"trust.p12": must(pkcs12.Modern.EncodeTrustStore(root, "secret")),
		"key.pem":   pair.Key,
		"cert.pem":  pair.Certificate,
		"ca.pem":    ca.Pair().Certificate,
	}
	for _, s := range []Settings{
		{"ssl.keystore.location": "key.jks", "ssl.keystore.password": "secret", "ssl.truststore.location": "ca.pem", "ssl.truststore.type": "PEM"},
		{"ssl.keystore.location": "key.p12", "ssl.keystore.password": "secret", "ssl.truststore.location": "trust.p12", "ssl.truststore.password": "secret"},
		{KeyFile: "key.pem", CertificateFile: "cert.pem", CAFile: "ca.pem", PasswordFile: "unused", "ssl.other.file": "unused"},
	} {
		dir := t.TempDir()
		for name, value := range s {
			if content := files[value]; content != nil {
				s[name] = write(t, filepath.Join(dir, value), string(content))
			}
		}
		s[Protocol] = "ssl"
		chain, trusted := inline(t, s, dir).tls.Certificates()
		if len(chain) != 1 || !chain[0].Equal(parsed.Leaf) || len(trusted) != 1 || !trusted[0].Equal(root[0]) {
			t.Errorf("%v: a chain of %d, and %d trusted", s, len(chain), len(trusted))
		}
	}
}

func TestInlineSecrets(t *testing.T) {
	for setting, s := range map[string]Settings{PasswordFile: {Username: "u"}, TokenURL: {}} {
		dir := t.TempDir()
		s[Protocol] = "SASL_PLAINTEXT"
		s.SetFile(setting, write(t, filepath.Join(dir, "secret"), "hunter2\n"))
		if secret := must(inline(t, s, dir).login.secret(t.Context())); secret != "hunter2" {
			t.Errorf("%s: the secret is %q", setting, secret)
		}
	}
}

func TestInlineTheStoresOfATokenEndpoint(t *testing.T) {
	dir := t.TempDir()
	path := write(t, filepath.Join(dir, "ca.pem"), string(must(certs.NewAuthority("ca")).Pair().Certificate))
	withOptions := func(options string) Settings {
		return Settings{
			Protocol:   "SASL_PLAINTEXT",
			TokenURL:   "https://login.invalid/token",
			JAASConfig: fmt.Sprintf(`%s required clientId="i" clientSecret="hunter2" extension_x="a\"b" %s=%s;`, jaas.OAuthBearerModule, options, jaas.Quote(path)),
		}
	}
	if _, err := withOptions(PasswordFile).Inline(); err == nil || !strings.Contains(err.Error(), "cannot be inlined") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a file that cannot be inlined: %v", err)
	}
	if got := inline(t, withOptions("ssl.truststore.location"), dir).login.extensions["x"]; got != `a"b` {
		t.Errorf("the extension is %q", got)
	}
}
