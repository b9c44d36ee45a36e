package certs

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
)

func derOf(text []byte) []byte {
	block, _ := pem.Decode(text)
	return block.Bytes
}

func pemOf(label string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})
}

// oddRoot returns a root named odd in which some bytes are replaced. Nobody checks a root's signature.
func oddRoot(old, replacement string) []byte {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(0x717273), Subject: pkix.Name{CommonName: "odd"}, NotAfter: time.Now()}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	return bytes.Replace(der, []byte(old), []byte(replacement), 1)
}

func TestTrustStoresAsPeopleHaveThem(t *testing.T) {
	ca := must(NewAuthority("ca"))
	server, root := serving(issueFor(ca, "x", "a.example")), derOf(ca.Pair().Certificate)
	negativeSerial := oddRoot("\x02\x03\x71\x72\x73", "\x02\x03\x81\x72\x73")
	version9 := oddRoot("\xa0\x03\x02\x01\x02", "\xa0\x03\x02\x01\x08")
	var jks bytes.Buffer
	store := keystore.New()
	for alias, der := range map[string][]byte{"a": version9, "b": root} {
		must(0, store.SetTrustedCertificateEntry(alias, keystore.TrustedCertificateEntry{Certificate: keystore.Certificate{Type: "X509", Content: der}}))
	}
	must(0, store.Store(&jks, []byte("changeit")))
	const skipped = `certificate 1 ("CN=odd") is skipped: `
	for name, c := range map[string]struct {
		content []byte
		warning string
	}{
		"DER":             {content: root},
		"several in DER":  {slices.Concat(version9, root), skipped + "x509: invalid version"},
		"older label":     {content: pemOf("X509 CERTIFICATE", root)},
		"negative serial": {content: slices.Concat(pemOf("CERTIFICATE", negativeSerial), ca.Pair().Certificate)},
		"odd in PEM":      {slices.Concat(pemOf("CERTIFICATE", version9), ca.Pair().Certificate), skipped + "x509: invalid version"},
		"odd in JKS":      {jks.Bytes(), skipped + "x509: invalid version"},
		"trust settings":  {slices.Concat(pemOf("TRUSTED CERTIFICATE", negativeSerial), ca.Pair().Certificate), skipped + "OpenSSL's"},
	} {
		client := Settings{Truststore: Store{Location: write(t, filepath.Join(t.TempDir(), "trust"), c.content)}}
		source, err := Open(client, nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := strings.Join(source.Warnings(), "\n"); (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
			t.Errorf("%s: the warnings are %q, want %q", name, got, c.warning)
		}
		if _, err := connect(t, server, client, "a.example"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		stranger := serving(issueFor(must(NewAuthority("other")), "x", "a.example"))
		if _, err := connect(t, stranger, client, "a.example"); err == nil || !strings.Contains(err.Error(), c.warning) {
			t.Errorf("%s, with another authority: %v", name, err)
		}
	}
	for content, want := range map[string]string{string(version9): skipped, string(root[:len(root)-1]): "truncated"} {
		if _, err := ReadTrust([]byte(content), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestCipherSuitesWithoutEffectAreNamed(t *testing.T) {
	const tls12 = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	for suites, want := range map[string]string{
		tls12 + " TLS_AES_128_GCM_SHA256":                "[]",
		tls12 + " TLS_MISSPELT TLS_RSA_WITH_RC4_128_SHA": "not used: TLS_MISSPELT, TLS_RSA_WITH_RC4_128_SHA",
		tls12 + " TLS_AES_256_GCM_SHA384":                "TLSv1.3 is off",
		"TLS_AES_256_GCM_SHA384":                         "other nodes cannot",
	} {
		if got := fmt.Sprint(must(Open(Settings{CipherSuites: strings.Fields(suites)}, nil)).Warnings()); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", suites, got, want)
		}
	}
}

func FuzzReadTrust(f *testing.F) {
	f.Add(slices.Concat(oddRoot("", ""), oddRoot("\x02\x01\x02", "\x02\x01\x08")))
	f.Fuzz(func(t *testing.T, data []byte) {
		if !isDERCertificate(data) {
			return // the libraries for other stores take their time from the input
		}
		if trust, err := ReadTrust(data, ""); err == nil && len(trust.Certificates) == 0 {
			t.Errorf("%x is a store without certificates", data)
		}
	})
}
