package certs

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
)

// PEM is the content of a Source's stores as text. A part that it lacks is empty.
type PEM struct {
	Key     string // not encrypted
	Chain   string
	Trusted string
}

// PEM returns what is loaded now, for a client that cannot read the files.
func (s *Source) PEM() (PEM, error) {
	m := s.material.Load()
	text := PEM{Chain: certificatesPEM(m.chain), Trusted: certificatesPEM(m.trusted)}
	if len(m.pair) == 0 {
		return text, nil
	}
	der, err := x509.MarshalPKCS8PrivateKey(m.pair[0].PrivateKey)
	if err != nil {
		return PEM{}, fmt.Errorf("the private key cannot be converted to PEM: %w", err)
	}
	text.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	return text, nil
}

func certificatesPEM(all []*x509.Certificate) string {
	var text []byte
	for _, cert := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	return string(text)
}
