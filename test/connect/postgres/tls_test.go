//go:build manual

package postgres

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/youmark/pkcs8"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

// selfSigned returns a certificate in DER that is valid for the server, for its superuser, and as their authority.
func selfSigned(t *testing.T) ([]byte, *ecdsa.PrivateKey) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: servers.PostgresUser}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return certificate, key
}

func TestLoginWithACertificate(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts another server")
	}
	server, err := servers.StartPostgres()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	d := newDatabase(t, server, fourRows)
	certificate, key := selfSigned(t)
	encrypted, err := pkcs8.MarshalPrivateKey(key, []byte("open"), nil)
	if err != nil {
		t.Fatal(err)
	}
	plain, _ := x509.MarshalPKCS8PrivateKey(key)
	for name, content := range map[string][]byte{
		"server.crt":  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		"server.key":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: plain}),
		"pg_hba.conf": []byte("hostssl all all 127.0.0.1/32 cert\n"),
	} {
		// The server writes its own files, because it takes no key that belongs to another user.
		path := filepath.Join(d.text("current_setting('data_directory')"), name)
		d.exec(fmt.Sprintf(`SELECT lo_from_bytea(1, '\x%s'); SELECT lo_export(1, '%s'); SELECT lo_unlink(1)`, hex.EncodeToString(content), path))
		if err := os.Chmod(path, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	d.exec("ALTER SYSTEM SET ssl_ca_file = 'server.crt'")
	d.exec("ALTER SYSTEM SET ssl = on")
	d.exec("SELECT pg_reload_conf()")

	file := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "der")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	settings := []string{"database.password", "", "database.sslmode", "verify-full", "database.sslrootcert", file(certificate),
		"database.sslcert", file(certificate), "database.sslkey", file(encrypted), "database.sslpassword", "open"}
	wait.Until(t, "the server to take the certificate", func() bool { return d.validate(d.config(settings...)) == nil })
	k := d.task(settings...)
	k.expect("r[10 0]", "r[20 0]", "r[30 0]", "r[40 0]")
	k.exec("DELETE FROM t WHERE id = 10")
	k.expect("d[10]")

	other, _ := selfSigned(t)
	d.expectProblem("database.hostname", "certificate", append(settings, "database.sslrootcert", file(other))...)
	d.expectProblem("database.sslkey", "database.sslpassword", append(settings, "database.sslpassword", "wrong")...)
	d.expectProblem("database.hostname", "certificate", append(settings, "database.sslmode", "require", "database.sslrootcert", "",
		"database.sslfactory", "org.postgresql.ssl.DefaultJavaSSLFactory")...)
}
