package clientsec

import (
	"maps"
	"strings"

	"github.com/moldau/moldau/internal/security/certs"
)

const (
	identification    = "ssl.endpoint.identification.algorithm"
	verifyCertificate = "enable.ssl.certificate.verification"
	systemCAs         = "probe" // librdkafka's value of ssl.ca.location
)

// javaNames maps librdkafka's names to the Java client's.
var javaNames = map[string]string{
	CAFile:                "ssl.truststore.location",
	"ssl.ca.pem":          "ssl.truststore.certificates",
	"ssl.certificate.pem": "ssl.keystore.certificate.chain",
	"ssl.key.pem":         "ssl.keystore.key",
}

func newTLS(s Settings) (*certs.Source, error) {
	if err := checkTLS(s); err != nil {
		return nil, err
	}
	java := maps.Clone(s)
	for name, javaName := range javaNames {
		switch value := s.get(name); {
		case value == "" || name == CAFile && value == systemCAs:
		case s.get(javaName) != "":
			return nil, settingError(name, "%s is set too; keep one of them", javaName)
		default:
			java[javaName] = value
		}
	}
	if strings.EqualFold(s.get(identification), "none") {
		java[identification] = ""
	}
	return certs.Open(certs.FromProperties(func(name string) (string, bool) {
		value, set := java[name]
		return value, set
	}), nil)
}

// checkTLS rejects the settings that would change what is verified, and that package certs lacks.
func checkTLS(s Settings) error {
	switch {
	case s.get(verifyCertificate) != "" && !strings.EqualFold(s.get(verifyCertificate), "true"):
		return settingError(verifyCertificate, "certificates are always verified; remove the setting, and set %s to the CA's certificate", CAFile)
	case s.get("ssl.crl.location") != "":
		return settingError("ssl.crl.location", "revocation lists are not supported, so a revoked certificate would be accepted; remove the setting")
	}
	for _, name := range []string{"ssl.engine.factory.class", "ssl.engine.location", "ssl.provider", "ssl.providers"} {
		if s.get(name) != "" {
			return settingError(name, "other TLS implementations cannot be loaded; remove the setting")
		}
	}
	return nil
}
