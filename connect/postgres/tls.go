package postgres

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/youmark/pkcs8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// The values of database.sslfactory, which are classes of the JDBC driver.
const (
	libpqFactory         = "org.postgresql.ssl.LibPQFactory"
	javaFactory          = "org.postgresql.ssl.DefaultJavaSSLFactory"
	nonValidatingFactory = "org.postgresql.ssl.NonValidatingFactory"
)

func loadTLS(c *connect.Connector) ([]*tls.Config, error) {
	authorities, rootErr := readPEM(c, "database.sslrootcert", "CERTIFICATE")
	certificate, certErr := readPEM(c, "database.sslcert", "CERTIFICATE")
	key, keyErr := readPEM(c, "database.sslkey", "PRIVATE KEY")
	if err := errors.Join(rootErr, certErr, keyErr); err != nil {
		return nil, err
	}
	var roots *x509.CertPool
	if authorities != nil {
		var err error
		if roots, err = tlsconfig.RootsOfSetting(c, "database.sslrootcert", authorities); err != nil {
			return nil, err
		}
	}
	var client []tls.Certificate
	if certificate != nil || key != nil {
		pair, err := tls.X509KeyPair(certificate, decrypted(key, c.Config["database.sslpassword"]))
		if err != nil {
			return nil, &connect.SettingError{Name: "database.sslkey", Err: fmt.Errorf("%w; it and database.sslcert must name files that belong together, "+
				"and an encrypted key must be in PKCS #8 with PBES2, with its password in database.sslpassword", err)}
		}
		client = append(client, pair)
	}
	mode := c.Config["database.sslmode"]
	if c.Config["database.sslfactory"] == javaFactory && mode == "require" {
		mode = "verify-ca" // that factory always checks the chain
	}
	return catalog.TLS(mode, c.Config["database.hostname"], roots, client), nil
}

// decrypted returns a key in PEM without its encryption, or as it is if the password does not open it.
func decrypted(key []byte, password string) (plain []byte) {
	block, _ := pem.Decode(key)
	if block == nil || password == "" {
		return key
	}
	defer func() {
		if recover() != nil { // the library does not check the lengths of the IV and the ciphertext
			plain = key
		}
	}()
	parsed, _, err := pkcs8.ParsePrivateKey(block.Bytes, []byte(password))
	if err != nil {
		return key
	}
	der, err := x509.MarshalPKCS8PrivateKey(parsed)
	if err != nil {
		return key
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// readPEM returns the file that a setting names, or nil if it is not set. A file in DER, which the
// JDBC driver asks for, becomes a block with the given label.
func readPEM(c *connect.Connector, setting, label string) ([]byte, error) {
	if c.Config[setting] == "" {
		return nil, nil
	}
	content, err := tlsconfig.ReadSetting(c, setting)
	if err != nil {
		return nil, err
	}
	const sequence = 0x30 // the first byte of DER
	if len(content) > 0 && content[0] == sequence && !bytes.Contains(content, []byte("-----BEGIN ")) {
		content = pem.EncodeToMemory(&pem.Block{Type: label, Bytes: content})
	}
	return content, nil
}
