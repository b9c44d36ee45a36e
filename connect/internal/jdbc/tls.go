package jdbc

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
)

// SecurityModes has the values of the parameter sslmode of the three JDBC drivers.
var SecurityModes = map[string]tlsconfig.Mode{
	"disable": tlsconfig.Disable, "disabled": tlsconfig.Disable, "allow": tlsconfig.Prefer, "prefer": tlsconfig.Prefer, "preferred": tlsconfig.Prefer,
	"require": tlsconfig.Require, "required": tlsconfig.Require, "trust": tlsconfig.Require,
	"verify-ca": tlsconfig.VerifyCA, "verify_ca": tlsconfig.VerifyCA, "verify-full": tlsconfig.VerifyFull, "verify_identity": tlsconfig.VerifyFull,
}

// tlsParameters collects the parameters on TLS. As in the JDBC drivers, sslmode takes precedence
// over the older flags.
type tlsParameters struct {
	mode                     *tlsconfig.Mode
	on, off                  bool
	verified, waivesVerified bool
}

func (p *tlsParameters) set(name, value string) error {
	key := strings.ToLower(name)
	if key == "sslmode" {
		mode, known := SecurityModes[strings.ToLower(value)]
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

func (p *tlsParameters) security() tlsconfig.Mode {
	switch {
	case p.mode != nil:
		return *p.mode
	case p.on && p.waivesVerified:
		return tlsconfig.Require
	case p.on, p.verified:
		return tlsconfig.VerifyFull
	case p.off:
		return tlsconfig.Disable
	}
	return tlsconfig.Prefer
}

// TLSFiles are the paths that a config names, and what LoadFiles has read from them.
type TLSFiles struct {
	rootsFile, certificateFile, keyFile string
	Roots                               *x509.CertPool // nil for the system's
	Client                              []tls.Certificate
}

// LoadFiles reads the files.
func (f *TLSFiles) LoadFiles(c *connect.Connector) error {
	if err := f.loadRoots(c); err != nil {
		return &connect.SettingError{Name: URLSetting, Err: fmt.Errorf("parameter sslrootcert: %w", err)}
	}
	if err := f.loadClient(c); err != nil {
		return &connect.SettingError{Name: URLSetting, Err: fmt.Errorf("parameters sslcert and sslkey: %w", err)}
	}
	return nil
}

func (f *TLSFiles) loadRoots(c *connect.Connector) error {
	if f.rootsFile == "" || f.rootsFile == "system" {
		return nil
	}
	content, err := tlsconfig.ReadFile(c, f.rootsFile)
	if err != nil {
		return err
	}
	f.Roots, err = tlsconfig.Roots(content, c.Logger, "parameter", "sslrootcert")
	return err
}

func (f *TLSFiles) loadClient(c *connect.Connector) error {
	if f.certificateFile == "" && f.keyFile == "" {
		return nil
	}
	if f.certificateFile == "" || f.keyFile == "" {
		return errors.New("one is missing; set both or neither")
	}
	certificate, err := tlsconfig.ReadFile(c, f.certificateFile)
	if err != nil {
		return err
	}
	key, err := tlsconfig.ReadFile(c, f.keyFile)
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
	f.Client = []tls.Certificate{pair}
	return nil
}

// TLSConfig returns nil if TLS is disabled.
func (a *Address) TLSConfig() *tls.Config {
	return tlsconfig.Client(a.Security, a.Host, a.Roots, a.Client)
}
