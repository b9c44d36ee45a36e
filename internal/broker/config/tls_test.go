package config

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/security/certs"
)

// testStores returns the paths of a key store and a trust store.
func testStores(t *testing.T) (keystore, truststore string) {
	t.Helper()
	ca, err := certs.NewAuthority("ca")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "node"}})
	if err != nil {
		t.Fatal(err)
	}
	return writeFile(t, "node.pem", string(pair.Keystore())), writeFile(t, "ca.pem", string(ca.Pair().Certificate))
}

// withStores loads lines after the settings of both stores.
func withStores(t *testing.T, lines string) (*Broker, error) {
	keystore, truststore := testStores(t)
	return New(properties(t, "node.id=1\nlog.dirs=/d"),
		[]settings.Entry{{Name: "ssl.keystore.location", Value: keystore}, {Name: "ssl.truststore.location", Value: truststore}}, properties(t, lines))
}

func TestTLSPerListener(t *testing.T) {
	b, err := withStores(t, "listeners=A://h:1,B://h:2,C://h:3\nlistener.security.protocol.map=A:SSL,B:SSL,C:PLAINTEXT\ninter.broker.listener.name=A\n"+
		"ssl.client.auth=Required\nlistener.name.b.ssl.client.auth=none\nlistener.name.b.ssl.enabled.protocols=TLSv1.3\nlistener.name.c.ssl.keystore.type=PKCS11")
	if err != nil {
		t.Fatal(err)
	}
	if a := b.TLS["A"]; a.ClientAuth != tls.RequireAndVerifyClientCert || a.Principals == nil || len(a.Stores.Protocols) != 0 {
		t.Errorf("A: %v, %v", a.ClientAuth, a.Stores.Protocols)
	}
	if own := b.TLS["B"]; own.ClientAuth != tls.NoClientCert || !slices.Equal(own.Stores.Protocols, []string{"TLSv1.3"}) {
		t.Errorf("B: %v, %v", own.ClientAuth, own.Stores.Protocols)
	}
	if b.TLS["C"] != nil || !slices.Equal(b.WithoutEffect, []string{"listener.name.c.ssl.keystore.type"}) {
		t.Errorf("without effect: %q", b.WithoutEffect)
	}
}

func TestSASLOverTLSObeysOnlyItsOwnClientAuth(t *testing.T) {
	const lines = "listeners=SASL_SSL://h:1\nsasl.enabled.mechanisms=SCRAM-SHA-256\nssl.client.auth=required\n"
	b, err := withStores(t, lines)
	if err != nil {
		t.Fatal(err)
	}
	if b.TLS["SASL_SSL"].ClientAuth != tls.NoClientCert || !strings.Contains(strings.Join(b.Warnings, "\n"), "set listener.name.sasl_ssl.ssl.client.auth") {
		t.Errorf("got %v, warnings %q", b.TLS["SASL_SSL"].ClientAuth, b.Warnings)
	}
	if b, err = withStores(t, lines+"listener.name.sasl_ssl.ssl.client.auth=required"); err != nil || b.TLS["SASL_SSL"].ClientAuth != tls.RequireAndVerifyClientCert {
		t.Errorf("its own setting does not apply: %v", err)
	}
}

func TestTLSSettingsThatNoListenerUses(t *testing.T) {
	b, err := New(properties(t, "node.id=1\nssl.keystore.location=/nowhere\nssl.principal.mapping.rules=(\nssl.client.auth=NONE"))
	if err != nil || len(b.WithoutEffect) != 3 {
		t.Errorf("got %v", err)
	}
}

func TestTLSRefused(t *testing.T) {
	const ssl = "listeners=SSL://h:1\n"
	for lines, want := range map[string]string{
		ssl + "ssl.keystore.location=":                                              "has no certificate",
		ssl + "ssl.keystore.location=/nowhere":                                      "listener SSL: ssl.keystore.location: stat /nowhere",
		ssl + "ssl.client.auth=yes":                                                 "test.properties:2: ssl.client.auth: it must be required, requested or none",
		ssl + "ssl.client.auth=required\nssl.truststore.location=":                  "has no trust store",
		ssl + "ssl.client.auth=required\nssl.principal.mapping.rules=x":             "test.properties:3: ssl.principal.mapping.rules: rule 1",
		ssl + "ssl.client.auth=required\nprincipal.builder.class=com.example.Names": "com.example.Names is not supported",
		ssl + "ssl.enabled.protocols=TLSv1.1":                                       "neither TLSv1.2 nor TLSv1.3",
		ssl + "ssl.engine.factory.class=com.example.Checks":                         "Java classes cannot be loaded",
		ssl + "listener.name.sls.ssl.client.auth=required":                          "there is no listener SLS",
		"ssl.client.auth=required":                                                  "no listener uses TLS",
		"listener.name.plaintext.ssl.client.auth=required":                          "the listener PLAINTEXT uses PLAINTEXT",
		three("controller.tls.migration=accept"):                                    "the controller listener does not use TLS",
	} {
		_, err := withStores(t, lines)
		wantError(t, err, want)
	}
}

func TestAccessControlNeedsTheClusterSecret(t *testing.T) {
	const mutual = "listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT\nssl.client.auth=required"
	const sasl = "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-256"
	for _, lines := range []string{mutual, sasl, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"} {
		_, err := withStores(t, three(lines))
		wantError(t, err, "cluster.secret.file: it must be set", "posing as a node")
		if _, err := withStores(t, three(lines, "cluster.secret.file="+secretFile(t, peer.NewSecret().Text(), 0o600))); err != nil {
			t.Error(err)
		}
	}

	keystore, truststore := testStores(t)
	environ := []string{"KAFKA_SSL_KEYSTORE_LOCATION=" + keystore, "KAFKA_SSL_TRUSTSTORE_LOCATION=" + truststore,
		"KAFKA_SSL_CLIENT_AUTH=required", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"}
	_, err := newInContainer(append(combinedNode("1@a:9093,2@b:9093,3@c:9093"), environ...), nothingMounted, nil)
	wantError(t, err, "cluster.secret.file: it must be set")
	if b := inContainer(t, append(combinedNode("1@a:9093"), environ...)...); !b.Lone() {
		t.Error("a secured sole controller without a secret is open to other nodes")
	}
}

func TestAlteringAStoreExplainsTheReload(t *testing.T) {
	err := checkDynamic(false, "listener.name.ssl.ssl.keystore.password", "hunter2", nil)
	if wantError(t, err, "replace the key store"); strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
}

func TestAKeyPastedWithoutBackslashesIsNotShown(t *testing.T) {
	const pem = "=-----BEGIN PRIVATE KEY-----\nMIGHhunter2AgEAMBMG\nByqGhunter2/SM+49==\n-----END PRIVATE KEY-----\n"
	for _, name := range []string{"ssl.keystore.key", "listener.name.ssl.ssl.keystore.key"} {
		_, err := New(properties(t, "node.id=1\n"+name+pem))
		if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "test.properties:3: unknown config name, which is not shown") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
