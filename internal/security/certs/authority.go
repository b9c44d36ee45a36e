package certs

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

const (
	authorityLifetime   = 10 * 365 * 24 * time.Hour
	certificateLifetime = 365 * 24 * time.Hour
	// clockSkew backdates certificates for machines whose clocks are behind.
	clockSkew = time.Hour
)

// Authority is a certificate authority for development and tests. Its keys are ECDSA P-256.
type Authority struct {
	cert *x509.Certificate
	key  crypto.PrivateKey
	pair Pair
}

// Pair is a certificate and its unencrypted PKCS8 key, both in PEM format.
type Pair struct{ Certificate, Key []byte }

// Keystore returns the content of a key store of type PEM: the key, then the certificate.
func (p Pair) Keystore() []byte { return []byte(string(p.Key) + string(p.Certificate)) }

// Request describes a certificate. It is valid for servers and for clients, as a node's must be.
type Request struct {
	Subject  pkix.Name
	Hosts    []string  // DNS names and IP addresses; none for a client
	NotAfter time.Time // zero means in a year
}

// NewAuthority creates a self-signed authority with the given common name.
func NewAuthority(name string) (*Authority, error) {
	pair, err := issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(authorityLifetime),
		IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)
	if err != nil {
		return nil, err
	}
	return LoadAuthority(pair)
}

// LoadAuthority restores an authority from what its Pair method returned.
func LoadAuthority(pair Pair) (*Authority, error) {
	c, err := readPEMKey(pair.Keystore(), "")
	if err != nil {
		return nil, err
	}
	own, _, err := c.certificate()
	if err != nil {
		return nil, err
	}
	return &Authority{cert: own.Leaf, key: own.PrivateKey, pair: pair}, nil
}

// Pair returns the authority's certificate, which is what others trust, and its key.
func (a *Authority) Pair() Pair { return a.pair }

// Issue creates a key and a certificate for it.
func (a *Authority) Issue(r Request) (Pair, error) {
	template := &x509.Certificate{
		Subject: r.Subject, NotAfter: cmp.Or(r.NotAfter, time.Now().Add(certificateLifetime)),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return issue(template, a)
}

// issue signs template for a new key, with that same key if there is no authority.
func issue(template *x509.Certificate, by *Authority) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	if by == nil {
		by = &Authority{cert: template, key: key}
	}
	template.NotBefore, template.BasicConstraintsValid = time.Now().Add(-clockSkew), true
	cert, err := x509.CreateCertificate(rand.Reader, template, by.cert, key.Public(), by.key)
	if err != nil {
		return Pair{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}
	return Pair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
	}, nil
}
