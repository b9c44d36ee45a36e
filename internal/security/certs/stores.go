package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// contents is what a store holds: at most one private key, and certificates in any order.
type contents struct {
	key   crypto.PrivateKey
	certs []*x509.Certificate
}

var (
	errStorePassword = errors.New("the store's password is wrong, or the file is damaged")
	errKeyPassword   = errors.New("the private key cannot be decrypted; check ssl.key.password")
)

func isJKS(data []byte) bool { return bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) }

// isDER reports whether data begins with a long ASN.1 sequence, which no text does.
func isDER(data []byte) bool { return len(data) > 1 && data[0] == 0x30 && data[1]&0xf8 == 0x80 }

// ReadKeyPair reads a key store in PEM, PKCS12 or JKS format, whose key has the same password.
func ReadKeyPair(data []byte, password string) (*tls.Certificate, error) {
	store, err := readKeystore(data, password, password)
	if err != nil {
		return nil, err
	}
	pair, _, err := store.certificate()
	return pair, err
}

// readKeystore reads a store with a private key.
func readKeystore(data []byte, password, keyPassword string) (contents, error) {
	switch {
	case isJKS(data):
		return readJKSKey(data, password, cmp.Or(keyPassword, password))
	case isDER(data):
		return readPKCS12Key(data, password)
	}
	return readPEMKey(data, keyPassword)
}

func readPKCS12Key(data []byte, password string) (contents, error) {
	key, first, rest, err := pkcs12.DecodeChain(data, password)
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return contents{}, errStorePassword
	case err != nil:
		return contents{}, fmt.Errorf("it is not a complete PKCS12 store with one private key: %w", err)
	}
	return contents{key, append(rest, first)}, nil
}

func readPKCS12Trust(data []byte, password string) ([]*x509.Certificate, error) {
	certs, err := pkcs12.DecodeTrustStore(data, password)
	if err == nil {
		return certs, nil
	}
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, errStorePassword
	}
	if both, err := readPKCS12Key(data, password); err == nil { // one file serves as both stores
		return both.certs, nil
	}
	return nil, fmt.Errorf("it is not a complete PKCS12 trust store (%w); use the certificates in PEM format, or import them with keytool -importcert", err)
}

// jksPassword encodes a password for keystore-go, which takes each byte for one character.
func jksPassword(password string) []byte {
	var latin1 []byte
	for _, r := range password {
		if r > 0xff {
			return []byte(password)
		}
		latin1 = append(latin1, byte(r))
	}
	return latin1
}

// loadJKS checks the store's integrity only if there is a password, as Java does.
func loadJKS(data []byte, password string) (keystore.KeyStore, error) {
	store := keystore.New(keystore.WithOrderedAliases(), keystore.WithCaseExactAliases())
	err := store.Load(bytes.NewReader(data), jksPassword(password))
	switch {
	case err == nil:
	case !strings.Contains(err.Error(), "invalid digest"): // the library has no error value for it
		return store, fmt.Errorf("it is not a complete JKS store: %w", err)
	case password != "":
		return store, errStorePassword
	}
	return store, nil
}

func readJKSKey(data []byte, password, keyPassword string) (contents, error) {
	store, err := loadJKS(data, password)
	if err != nil {
		return contents{}, err
	}
	aliases := slices.DeleteFunc(store.Aliases(), func(alias string) bool { return !store.IsPrivateKeyEntry(alias) })
	if len(aliases) != 1 {
		return contents{}, fmt.Errorf("it holds %d private keys, and must hold exactly one", len(aliases))
	}
	entry, err := store.GetPrivateKeyEntry(aliases[0], jksPassword(keyPassword))
	if err != nil {
		return contents{}, errKeyPassword
	}
	var c contents
	if c.key, err = x509.ParsePKCS8PrivateKey(entry.PrivateKey); err != nil {
		return contents{}, fmt.Errorf("the private key is not an RSA, ECDSA or Ed25519 key: %w", err)
	}
	c.certs, err = parseJKSCertificates(entry.CertificateChain)
	return c, err
}

func parseJKSCertificates(entries []keystore.Certificate) ([]*x509.Certificate, error) {
	var certs []*x509.Certificate
	for _, entry := range entries {
		cert, err := x509.ParseCertificate(entry.Content)
		if err != nil {
			return nil, err
		}
		certs = append(certs, cert)
	}
	return certs, nil
}

// certificate pairs the key with its certificate and that certificate's issuers. A store may list
// them in any order and hold unrelated certificates too.
func (c contents) certificate() (*tls.Certificate, []*x509.Certificate, error) {
	signer, ok := c.key.(crypto.Signer)
	if !ok {
		return nil, nil, errors.New("the private key is not an RSA, ECDSA or Ed25519 key")
	}
	var leaf *x509.Certificate
	for _, cert := range c.certs {
		public, ok := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		if ok && public.Equal(signer.Public()) && (leaf == nil || cert.NotAfter.After(leaf.NotAfter)) {
			leaf = cert
		}
	}
	if leaf == nil {
		return nil, nil, errors.New("no certificate matches the private key")
	}
	pair, chain := &tls.Certificate{PrivateKey: signer, Leaf: leaf}, []*x509.Certificate{leaf}
	for i := 0; i < len(chain); i++ {
		pair.Certificate = append(pair.Certificate, chain[i].Raw)
		for _, cert := range c.certs {
			if bytes.Equal(cert.RawSubject, chain[i].RawIssuer) && !slices.ContainsFunc(chain, cert.Equal) {
				chain = append(chain, cert)
			}
		}
	}
	return pair, chain, nil
}
