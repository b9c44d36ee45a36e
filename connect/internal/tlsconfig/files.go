package tlsconfig

import (
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/security/certs"
)

// fileBytesMax bounds how much of a file of certificates or keys is read.
const fileBytesMax = 4 << 20

// ReadFile reads certificates or a key, within the directories that the worker allows.
func ReadFile(c *connect.Connector, path string) ([]byte, error) {
	f, err := c.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, fileBytesMax))
}

// ReadSetting reads the file that a setting names. Its error is a [connect.SettingError].
func ReadSetting(c *connect.Connector, setting string) ([]byte, error) {
	content, err := ReadFile(c, c.Config[setting])
	if err != nil {
		return nil, &connect.SettingError{Name: setting, Err: err}
	}
	return content, nil
}

// Roots returns the certificate authorities in content. It logs those that cannot be used, with attrs.
func Roots(content []byte, logger *slog.Logger, attrs ...any) (*x509.CertPool, error) {
	trust, err := certs.ReadTrust(content, "")
	if err != nil {
		return nil, err
	}
	for _, skipped := range trust.Skipped {
		logger.Warn(skipped, attrs...)
	}
	return trust.AddTo(x509.NewCertPool()), nil
}

// RootsOfSetting is Roots for the content of the file that a setting names. Its error is a
// [connect.SettingError].
func RootsOfSetting(c *connect.Connector, setting string, content []byte) (*x509.CertPool, error) {
	roots, err := Roots(content, c.Logger, "setting", setting)
	if err != nil {
		err = fmt.Errorf("%w; give the certificates in PEM format, as keytool -exportcert -rfc writes them", err)
		return nil, &connect.SettingError{Name: setting, Err: err}
	}
	return roots, nil
}
