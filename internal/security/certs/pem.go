package certs

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/youmark/pkcs8"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// pemBlock is one BEGIN/END section. The body is still in base64.
type pemBlock struct{ label, body string }

// splitPEM finds the blocks of a text. Unlike encoding/pem it needs no line breaks, which a value
// in a properties file loses, and it reports a truncated block instead of skipping it.
func splitPEM(data []byte) ([]pemBlock, error) {
	data, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil || !bytes.Contains(data, []byte("-----BEGIN ")) {
		return nil, errors.New("it is not in PEM, PKCS12 or JKS format")
	}
	var blocks []pemBlock
	for _, section := range strings.Split(string(data), "-----BEGIN ")[1:] {
		label, rest, _ := strings.Cut(section, "-----")
		body, _, complete := strings.Cut(rest, "-----END "+label+"-----")
		if !complete {
			return nil, fmt.Errorf("PEM block %d is truncated: it has no END line", len(blocks)+1)
		}
		blocks = append(blocks, pemBlock{label, body})
	}
	return blocks, nil
}

func (b pemBlock) der() ([]byte, error) {
	der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(b.body), ""))
	if err != nil {
		return nil, errors.New("a PEM block is not valid base64")
	}
	return der, nil
}

func readPEMCertificates(data []byte) ([]*x509.Certificate, error) {
	blocks, err := splitPEM(data)
	if err != nil {
		return nil, err
	}
	var certs []*x509.Certificate
	for _, b := range blocks {
		if b.label != "CERTIFICATE" {
			continue
		}
		der, err := b.der()
		if err != nil {
			return nil, err
		}
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(certs)+1, err)
		}
		certs = append(certs, cert)
	}
	return certs, nil
}

// readPEMKey reads the one private key of a text, and the certificates beside it.
func readPEMKey(data []byte, password string) (c contents, err error) {
	blocks, err := splitPEM(data)
	if err != nil {
		return c, err
	}
	var keys []pemBlock
	for _, b := range blocks {
		if strings.HasSuffix(b.label, "PRIVATE KEY") {
			keys = append(keys, b)
		}
	}
	if len(keys) != 1 {
		return c, fmt.Errorf("it holds %d private keys, and must hold exactly one", len(keys))
	}
	if c.key, err = keys[0].privateKey(password); err != nil {
		return c, err
	}
	c.certs, err = readPEMCertificates(data)
	return c, err
}

var errOldEncryption = errors.New("the private key uses an obsolete encryption; convert it with: openssl pkcs8 -topk8 -v2 aes-256-cbc -in OLD -out NEW")

func (b pemBlock) privateKey(password string) (key crypto.PrivateKey, err error) {
	if strings.Contains(b.body, "Proc-Type:") {
		return nil, errOldEncryption
	}
	der, err := b.der()
	if err != nil {
		return nil, err
	}
	switch b.label {
	case "ENCRYPTED PRIVATE KEY":
		return decryptKey(der, password)
	case "RSA PRIVATE KEY":
		key, err = x509.ParsePKCS1PrivateKey(der)
	case "EC PRIVATE KEY":
		key, err = x509.ParseECPrivateKey(der)
	default:
		key, err = x509.ParsePKCS8PrivateKey(der)
	}
	if err != nil { // the cause may quote parts of the key
		return nil, errors.New("the private key is damaged, or is not an RSA, ECDSA or Ed25519 key")
	}
	return key, nil
}

func decryptKey(der []byte, password string) (key crypto.PrivateKey, err error) {
	if password == "" {
		return nil, errors.New("the private key is encrypted; set ssl.key.password")
	}
	defer func() {
		if recover() != nil { // the library does not check the lengths of the IV and the ciphertext
			key, err = nil, errors.New("the encrypted private key is damaged")
		}
	}()
	key, _, err = pkcs8.ParsePrivateKey(der, []byte(password))
	switch {
	case err == nil:
		return key, nil
	case strings.Contains(err.Error(), "supported"):
		return nil, errOldEncryption
	}
	return nil, errKeyPassword
}
