package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
)

// fileBytesMax limits a store. A system's whole bundle of authorities is about 250 kB.
const fileBytesMax = 16 << 20

// input is the text of a setting, or the content of the file that a setting names.
type input struct {
	name string // for errors
	data []byte // nil if neither is set
}

// inputs is everything that material is made from, as read at one moment.
type inputs struct{ keystore, key, chain, trust input }

func (s Settings) read() (in inputs, err error) {
	for _, part := range []struct {
		to                             *input
		fileName, path, textName, text string
	}{
		{&in.keystore, "ssl.keystore.location", s.Keystore.Location, "", ""},
		{&in.key, "ssl.key.location", s.KeyFile, "ssl.keystore.key", s.Key},
		{&in.chain, "ssl.certificate.location", s.CertificateFile, "ssl.keystore.certificate.chain", s.CertificateChain},
		{&in.trust, "ssl.truststore.location", s.Truststore.Location, "ssl.truststore.certificates", s.TrustedCertificates},
	} {
		if part.text != "" {
			*part.to = input{part.textName, []byte(part.text)}
		} else if part.path != "" {
			data, err := readFile(part.path)
			if err != nil {
				return in, fmt.Errorf("%s: %w", part.fileName, err)
			}
			*part.to = input{part.fileName + ": " + part.path, data}
		}
	}
	return in, nil
}

func readFile(path string) ([]byte, error) {
	if strings.Contains(path, "-----BEGIN ") { // an error of os would quote the key
		return nil, errors.New("the value is PEM text, and must be the path of a file")
	}
	info, err := os.Stat(path) // opening a pipe would block
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", path)
	case info.Size() == 0:
		return nil, fmt.Errorf("%s is empty", path)
	case info.Size() > fileBytesMax:
		return nil, fmt.Errorf("%s has %d bytes; the limit is %d", path, info.Size(), fileBytesMax)
	}
	return os.ReadFile(path)
}

func (in inputs) equal(other inputs) bool {
	return bytes.Equal(in.keystore.data, other.keystore.data) && bytes.Equal(in.key.data, other.key.data) &&
		bytes.Equal(in.chain.data, other.chain.data) && bytes.Equal(in.trust.data, other.trust.data)
}

// material is a loaded key store and trust store. It is immutable.
type material struct {
	from    inputs
	pair    []tls.Certificate   // one, or none
	chain   []*x509.Certificate // of pair, leaf first
	trusted []*x509.Certificate
	roots   *x509.CertPool // of trusted; nil means the system's
	skipped []string       // a sentence for each entry of the trust store that cannot be used
}

func (s Settings) load(in inputs) (*material, error) {
	m := &material{from: in}
	if s.HasKey() {
		if err := s.loadKey(m, in); err != nil {
			return nil, err
		}
	}
	if s.HasTrust() {
		trust, err := ReadTrust(in.trust.data, s.Truststore.Password)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", in.trust.name, err)
		}
		m.trusted, m.roots = trust.Certificates, trust.AddTo(x509.NewCertPool())
		for _, skipped := range trust.Skipped {
			m.skipped = append(m.skipped, in.trust.name+": "+skipped)
		}
	}
	return m, nil
}

func (s Settings) loadKey(m *material, in inputs) (err error) {
	var c contents
	name := in.keystore.name
	if s.Keystore.Location != "" {
		c, err = readKeystore(in.keystore.data, s.Keystore.Password, s.KeyPassword)
	} else if c, err = readPEMKey(in.key.data, s.KeyPassword); err != nil {
		name = in.key.name
	} else {
		name = in.chain.name
		c.certs, err = readPEMCertificates(in.chain.data)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	pair, chain, err := c.certificate()
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	m.pair, m.chain = []tls.Certificate{*pair}, chain
	return nil
}
