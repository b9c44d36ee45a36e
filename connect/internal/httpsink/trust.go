package httpsink

import (
	"crypto/x509"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/security/certs"
)

// Roots returns the authorities in content, which is that of the file that a setting names. It logs
// those that cannot be used.
func Roots(c *connect.Connector, setting string, content []byte) (*x509.CertPool, error) {
	trust, err := certs.ReadTrust(content, "")
	if err != nil {
		return nil, Invalid(setting, "%w; give the certificates in PEM format, as keytool -exportcert -rfc writes them", err)
	}
	for _, skipped := range trust.Skipped {
		c.Logger.Warn(skipped, "setting", setting)
	}
	return trust.AddTo(x509.NewCertPool()), nil
}
