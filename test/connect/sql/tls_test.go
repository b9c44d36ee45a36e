//go:build manual

package sql

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

// selfSigned returns a certificate for a host that no test uses, and its key.
func selfSigned(t *testing.T) (certificate, key []byte) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{DNSNames: []string{"db.invalid"}, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = servers.PostgresUser
	if certificate, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private); err != nil {
		t.Fatal(err)
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), key
}

// TestURLParameters is not parallel, because the server has TLS while it runs.
func TestURLParameters(t *testing.T) {
	d := newTarget(t, "postgres")
	certificate, key := selfSigned(t)
	stranger, _ := selfSigned(t)
	dir := t.TempDir()
	for name, content := range map[string][]byte{"ca.pem": certificate, "key.pk8": key, "stranger.pem": stranger} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The server writes its own files, so that they have its owner.
	conn := postgres.Connect(t, d.name)
	for name, content := range map[string][]byte{"server.crt": certificate, "server.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})} {
		statement := "COPY (SELECT regexp_split_to_table('" + string(content) + "', '\n')) TO PROGRAM 'umask 077; cat >" + name + "'"
		if _, err := conn.Exec(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	d.run("ALTER SYSTEM SET ssl_ca_file = 'server.crt'")
	d.run("ALTER SYSTEM SET ssl = on")
	d.run("SELECT pg_reload_conf()")
	wait.Until(t, "TLS", func() bool { return d.run("SHOW ssl")[0] == "on" })
	defer func() {
		d.run("ALTER SYSTEM RESET ALL")
		d.run("SELECT pg_reload_conf()")
		wait.Until(t, "the end of TLS", func() bool { return d.run("SHOW ssl")[0] == "off" })
	}()

	d.run("CREATE SCHEMA other")
	d.run("CREATE FUNCTION client() RETURNS text LANGUAGE sql AS 'SELECT client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()'")
	d.run("CREATE TABLE other.t (n int, client text DEFAULT public.client())")
	config := settings{
		"connection.options": "-c search_path=other", "connection.sslmode": "verify-ca", "connection.sslrootcert": filepath.Join(dir, "ca.pem"),
		"connection.sslcert": filepath.Join(dir, "ca.pem"), "connection.sslkey": filepath.Join(dir, "key.pk8"),
	}
	d.open(config).put(item(1))
	d.expect("SELECT * FROM other.t", "1|/CN=postgres")
	expectError(t, d.validate(with(config, settings{"connection.sslmode": "verify-full"})), "certificate")
	expectError(t, d.validate(with(config, settings{"connection.sslrootcert": filepath.Join(dir, "stranger.pem")})), "unknown authority")
	expectError(t, d.validate(with(config, settings{"connection.sslrootcert": filepath.Join(dir, "none.pem")})), "connection.url: parameter sslrootcert")
}
