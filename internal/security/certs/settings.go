package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Settings are Kafka's ssl.* settings. The zero value is a client that trusts the system's
// certificate authorities and has no certificate. Settings hold secrets and must not be logged.
type Settings struct {
	// The certificate and its key come from Keystore, or else from PEM text or PEM files.
	Keystore         Store  // ssl.keystore.type, .location and .password
	Key              string // ssl.keystore.key
	CertificateChain string // ssl.keystore.certificate.chain
	KeyFile          string // ssl.key.location, as in librdkafka
	CertificateFile  string // ssl.certificate.location, as in librdkafka
	KeyPassword      string // ssl.key.password

	// With neither of these, the system's certificate authorities are trusted.
	Truststore          Store  // ssl.truststore.type, .location and .password
	TrustedCertificates string // ssl.truststore.certificates

	Protocols    []string // ssl.enabled.protocols; empty means TLSv1.2 and TLSv1.3
	CipherSuites []string // ssl.cipher.suites; empty means Go's defaults

	// SkipHostnameCheck is an empty ssl.endpoint.identification.algorithm: a client verifies the
	// server's certificate chain, but not the name in it.
	SkipHostnameCheck bool
}

// Store is a file in JKS, PKCS12 or PEM format. Its content decides which, not Type: Java too
// opens a PKCS12 file as type JKS and the reverse.
type Store struct{ Type, Location, Password string }

// FromProperties reads the settings through lookup, which reports whether a name is set.
func FromProperties(lookup func(name string) (string, bool)) Settings {
	get := func(name string) string {
		value, _ := lookup(name)
		return strings.TrimSpace(value)
	}
	list := func(name string) []string {
		return strings.Fields(strings.ReplaceAll(get(name), ",", " "))
	}
	store := func(prefix string) Store {
		return Store{Type: get(prefix + "type"), Location: get(prefix + "location"), Password: get(prefix + "password")}
	}
	algorithm, hasAlgorithm := lookup("ssl.endpoint.identification.algorithm")
	return Settings{
		Keystore:            store("ssl.keystore."),
		Key:                 get("ssl.keystore.key"),
		CertificateChain:    get("ssl.keystore.certificate.chain"),
		KeyFile:             get("ssl.key.location"),
		CertificateFile:     get("ssl.certificate.location"),
		KeyPassword:         get("ssl.key.password"),
		Truststore:          store("ssl.truststore."),
		TrustedCertificates: get("ssl.truststore.certificates"),
		Protocols:           list("ssl.enabled.protocols"),
		CipherSuites:        list("ssl.cipher.suites"),
		SkipHostnameCheck:   hasAlgorithm && strings.TrimSpace(algorithm) == "",
	}
}

// HasKey reports whether the settings name a private key.
func (s Settings) HasKey() bool { return s.Keystore.Location != "" || s.Key != "" || s.KeyFile != "" }

// HasTrust reports whether the settings name the certificates to trust.
func (s Settings) HasTrust() bool { return s.Truststore.Location != "" || s.TrustedCertificates != "" }

// check rejects settings that contradict each other.
func (s Settings) check() error {
	key, chain := s.Key != "" || s.KeyFile != "", s.CertificateChain != "" || s.CertificateFile != ""
	switch {
	case s.Keystore.Location != "" && (key || chain):
		return errors.New("ssl.keystore.location and a separate key or certificate are both set; remove one of them")
	case s.Key != "" && s.KeyFile != "":
		return errors.New("ssl.keystore.key and ssl.key.location are both set; remove one of them")
	case s.CertificateChain != "" && s.CertificateFile != "":
		return errors.New("ssl.keystore.certificate.chain and ssl.certificate.location are both set; remove one of them")
	case key && !chain:
		return errors.New("a private key is set without its certificate; set ssl.certificate.location or ssl.keystore.certificate.chain")
	case chain && !key:
		return errors.New("a certificate is set without its private key; set ssl.key.location or ssl.keystore.key")
	case s.Truststore.Location != "" && s.TrustedCertificates != "":
		return errors.New("ssl.truststore.location and ssl.truststore.certificates are both set; remove one of them")
	}
	return errors.Join(s.Keystore.checkType("ssl.keystore.type"), s.Truststore.checkType("ssl.truststore.type"))
}

func (s Store) checkType(name string) error {
	if !slices.Contains([]string{"", "JKS", "PKCS12", "PEM"}, strings.ToUpper(s.Type)) {
		return fmt.Errorf("%s: %q is not supported; convert the store to PEM, PKCS12 or JKS", name, s.Type)
	}
	return nil
}

// policy is the protocol versions and cipher suites that a connection may use.
type policy struct {
	minVersion, maxVersion uint16
	suites12               []uint16 // nil means Go's defaults
	suites13               []uint16 // nil means all; crypto/tls cannot be told, so verify checks
}

// policy follows Java, where a list of cipher suites also disables each protocol version that has
// no suite in it. Versions before TLS 1.2 and suites that Go lacks or calls insecure are left out.
func (s Settings) policy() (policy, error) {
	var p policy
	v12 := len(s.Protocols) == 0 || slices.Contains(s.Protocols, "TLSv1.2")
	v13 := len(s.Protocols) == 0 || slices.Contains(s.Protocols, "TLSv1.3")
	if !v12 && !v13 {
		return p, fmt.Errorf("ssl.enabled.protocols: %q has neither TLSv1.2 nor TLSv1.3, the supported versions", strings.Join(s.Protocols, ","))
	}
	if len(s.CipherSuites) > 0 {
		for _, suite := range tls.CipherSuites() {
			switch {
			case !slices.Contains(s.CipherSuites, suite.Name):
			case slices.Contains(suite.SupportedVersions, tls.VersionTLS13):
				p.suites13 = append(p.suites13, suite.ID)
			default:
				p.suites12 = append(p.suites12, suite.ID)
			}
		}
		v12, v13 = v12 && p.suites12 != nil, v13 && p.suites13 != nil
		if v12 && !slices.Contains(p.suites13, tls.TLS_AES_128_GCM_SHA256) {
			v13 = false // crypto/tls would choose that suite with most peers, and verify reject it
		}
		if !v12 && !v13 {
			return p, errors.New("ssl.cipher.suites: no listed suite is supported with ssl.enabled.protocols; " +
				"remove the setting, or add TLS_AES_128_GCM_SHA256 (TLSv1.3) or TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 (TLSv1.2)")
		}
	}
	p.minVersion, p.maxVersion = tls.VersionTLS12, tls.VersionTLS13
	if !v12 {
		p.minVersion = tls.VersionTLS13
	}
	if !v13 {
		p.maxVersion = tls.VersionTLS12
	}
	return p, nil
}

// verify rejects a TLS 1.3 connection whose cipher suite is not listed.
func (p policy) verify(state tls.ConnectionState) error {
	if state.Version == tls.VersionTLS13 && p.suites13 != nil && !slices.Contains(p.suites13, state.CipherSuite) {
		return fmt.Errorf("the negotiated cipher suite %s is not in ssl.cipher.suites; add it there, or restrict the client's suites",
			tls.CipherSuiteName(state.CipherSuite))
	}
	return nil
}
