package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"
)

// Trust is the content of a trust store.
type Trust struct {
	Certificates []*x509.Certificate
	// Skipped has a sentence for each entry that cannot be used. A bundle has the roots of many
	// authorities, and one that is odd must not keep the others from working.
	Skipped []string
}

// ReadTrust reads a trust store in PEM, DER, PKCS12 or JKS format. It fails if the store is damaged,
// or has no certificate that can be used.
func ReadTrust(data []byte, password string) (t Trust, err error) {
	switch {
	case isJKS(data):
		err = t.addJKS(data, password)
	case isDERCertificate(data):
		err = t.addDER(data)
	case isDER(data):
		t.Certificates, err = readPKCS12Trust(data, password)
	default:
		err = t.addPEM(data)
	}
	switch {
	case err != nil || len(t.Certificates) > 0:
		return t, err
	case len(t.Skipped) > 0:
		return t, fmt.Errorf("it holds no certificate that can be used: %s", t.Skipped[0])
	}
	return t, errors.New("it holds no certificate")
}

// AddTo adds the certificates to a pool, and returns that.
func (t Trust) AddTo(pool *x509.CertPool) *x509.CertPool {
	for _, cert := range t.Certificates {
		pool.AddCert(cert)
	}
	return pool
}

func (t *Trust) add(der []byte) {
	if cert, err := x509.ParseCertificate(der); err != nil {
		t.skip(der, err.Error()+"; if peers have certificates from it, have it issued anew")
	} else {
		t.Certificates = append(t.Certificates, cert)
	}
}

func (t *Trust) skip(der []byte, cause string) {
	number := len(t.Certificates) + len(t.Skipped) + 1
	t.Skipped = append(t.Skipped, fmt.Sprintf("certificate %d (%.300q) is skipped: %s", number, subjectOf(der), cause))
}

func (t *Trust) addPEM(data []byte) error {
	blocks, err := splitPEM(data)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		if !strings.HasSuffix(b.label, "CERTIFICATE") {
			continue
		}
		der, err := b.der()
		switch {
		case err != nil:
			return err
		case b.label == "TRUSTED CERTIFICATE": // its trust settings may say that it is not trusted
			t.skip(der, "OpenSSL's trust settings are not supported; remove them with openssl x509 -in OLD -out NEW")
		default:
			t.add(der)
		}
	}
	return nil
}

// addDER adds certificates that follow each other.
func (t *Trust) addDER(data []byte) (err error) {
	for len(data) > 0 {
		var cert asn1.RawValue
		if data, err = asn1.Unmarshal(data, &cert); err != nil {
			return fmt.Errorf("DER certificate %d is truncated or damaged", len(t.Certificates)+len(t.Skipped)+1)
		}
		t.add(cert.FullBytes)
	}
	return nil
}

// addJKS adds the trusted entries and, as Java does, the first certificate of each key.
func (t *Trust) addJKS(data []byte, password string) error {
	store, err := loadJKS(data, password)
	if err != nil {
		return err
	}
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			t.add(entry.Certificate.Content)
		} else if chain, _ := store.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			t.add(chain[0].Content)
		}
	}
	return nil
}

// isDERCertificate reports whether data is a sequence that starts with another. A PKCS12 store starts
// with its version instead.
func isDERCertificate(data []byte) bool {
	if !isDER(data) {
		return false
	}
	content := 2 + int(data[1]&0x7f)
	return content < len(data) && data[content] == 0x30
}

// subjectOf returns the subject of a certificate that package x509 rejects, as far as it can be read.
func subjectOf(der []byte) string {
	var cert struct {
		Signed struct {
			Version                             int `asn1:"optional,explicit,default:0,tag:0"`
			Serial, Algorithm, Issuer, Validity asn1.RawValue
			Subject                             pkix.RDNSequence
		}
	}
	if _, err := asn1.Unmarshal(der, &cert); err != nil {
		return "unknown subject"
	}
	return cert.Signed.Subject.String()
}
