package sqlsink

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/security/certs"
)

type security int

const (
	tlsPreferred security = iota
	tlsDisabled
	tlsRequired
	tlsSigned   // by a trusted authority, for any host
	tlsVerified // also the host's name
)

// securityModes has the values of the parameter sslmode of the three JDBC drivers.
var securityModes = map[string]security{
	"disable": tlsDisabled, "disabled": tlsDisabled, "allow": tlsPreferred, "prefer": tlsPreferred, "preferred": tlsPreferred,
	"require": tlsRequired, "required": tlsRequired, "trust": tlsRequired,
	"verify-ca": tlsSigned, "verify_ca": tlsSigned, "verify-full": tlsVerified, "verify_identity": tlsVerified,
}

// tlsParameters collects the parameters on TLS. As in the JDBC drivers, sslmode takes precedence
// over the older flags.
type tlsParameters struct {
	mode                     *security
	on, off                  bool
	verified, waivesVerified bool
}

func (p *tlsParameters) set(name, value string) error {
	key := strings.ToLower(name)
	if key == "sslmode" {
		mode, known := securityModes[strings.ToLower(value)]
		if !known {
			return fmt.Errorf("parameter %q cannot be %q; use disable, prefer, require, verify-ca or verify-full", name, value)
		}
		p.mode = &mode
		return nil
	}
	on, err := strconv.ParseBool(cmp.Or(value, "true"))
	switch {
	case err != nil:
		return fmt.Errorf("parameter %q must be true or false", name)
	case key == "verifyservercertificate":
		p.verified, p.waivesVerified = on, !on
	case on:
		p.on = true
	case key != "requiressl":
		p.off = true
	}
	return nil
}

func (p *tlsParameters) security() security {
	switch {
	case p.mode != nil:
		return *p.mode
	case p.on && p.waivesVerified:
		return tlsRequired
	case p.on, p.verified:
		return tlsVerified
	case p.off:
		return tlsDisabled
	}
	return tlsPreferred
}

// tlsFiles are the paths that a config names, and what loadFiles has read from them.
type tlsFiles struct {
	rootsFile, certificateFile, keyFile string
	roots                               *x509.CertPool // nil for the system's
	client                              []tls.Certificate
}

const tlsFileBytesMax = 4 << 20

func readTLSFile(c *connect.Connector, path string) ([]byte, error) {
	f, err := c.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, tlsFileBytesMax))
}

func (f *tlsFiles) loadFiles(c *connect.Connector) error {
	if err := f.loadRoots(c); err != nil {
		return settingError(urlSetting, "parameter sslrootcert: %w", err)
	}
	if err := f.loadClient(c); err != nil {
		return settingError(urlSetting, "parameters sslcert and sslkey: %w", err)
	}
	return nil
}

func (f *tlsFiles) loadRoots(c *connect.Connector) error {
	if f.rootsFile == "" || f.rootsFile == "system" {
		return nil
	}
	content, err := readTLSFile(c, f.rootsFile)
	if err != nil {
		return err
	}
	trust, err := certs.ReadTrust(content, "")
	if err != nil {
		return err
	}
	for _, skipped := range trust.Skipped {
		c.Logger.Warn(skipped, "parameter", "sslrootcert")
	}
	f.roots = trust.AddTo(x509.NewCertPool())
	return nil
}

func (f *tlsFiles) loadClient(c *connect.Connector) error {
	if f.certificateFile == "" && f.keyFile == "" {
		return nil
	}
	if f.certificateFile == "" || f.keyFile == "" {
		return errors.New("one is missing; set both or neither")
	}
	certificate, err := readTLSFile(c, f.certificateFile)
	if err != nil {
		return err
	}
	key, err := readTLSFile(c, f.keyFile)
	if err != nil {
		return err
	}
	if block, _ := pem.Decode(key); block == nil { // PostgreSQL's JDBC driver wants PKCS #8 in DER
		key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return fmt.Errorf("%w; give a certificate in PEM format and a key without a password", err)
	}
	f.client = []tls.Certificate{pair}
	return nil
}

// tlsConfig returns nil if TLS is disabled. As in libpq, require checks the authority if one is named.
func (a *address) tlsConfig() *tls.Config {
	if a.security == tlsDisabled {
		return nil
	}
	cfg := &tls.Config{ServerName: a.host, RootCAs: a.roots, Certificates: a.client, InsecureSkipVerify: a.security != tlsVerified}
	if a.security == tlsSigned || a.security == tlsRequired && a.roots != nil {
		cfg.VerifyConnection = a.verifyAuthority
	}
	return cfg
}

func (f *tlsFiles) verifyAuthority(state tls.ConnectionState) error {
	options := x509.VerifyOptions{Roots: f.roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(certificate)
	}
	_, err := state.PeerCertificates[0].Verify(options)
	return err
}
