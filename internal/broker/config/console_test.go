package config

import (
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/security/certs"
)

// consoleFiles returns a directory with node.pem, ca.pem and client properties, with slashes.
func consoleFiles(t *testing.T) string {
	dir := filepath.ToSlash(t.TempDir())
	authority, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "node"}})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"node.pem": string(pair.Keystore()), "ca.pem": string(authority.Pair().Certificate),
		"trust.properties":  "\uFEFFsecurity.protocol=SASL_SSL\r\nsasl.username=admin\r\nsasl.password=secret\r\nssl.ca.location=" + dir + "/ca.pem",
		"client.properties": "ssl.keystore.location=" + dir + "/node.pem\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestConsoleListener(t *testing.T) {
	dir := consoleFiles(t)
	// two returns the listeners IN, between brokers, and OUT.
	two := func(in, out string) string {
		text := "listeners=OUT://127.0.0.1:9092,IN://127.0.0.1:9093;inter.broker.listener.name=IN;listener.security.protocol.map=IN:" + in + ",OUT:" + out
		if strings.Contains(in+out, "SASL") {
			text += ";sasl.enabled.mechanisms=SCRAM-SHA-512"
		}
		return text + ";ssl.keystore.location=DIR/node.pem;ssl.truststore.location=DIR/ca.pem;"
	}
	const (
		anonymousRoot = "authorizer.class.name=" + StandardAuthorizer + ";super.users=User:ANONYMOUS;"
		certificates  = "listener.name.out.ssl.client.auth=required;"
		oidc          = "console.oidc.client.id=console;console.oidc.issuer.url="
	)
	for _, test := range []struct{ settings, listener, problem string }{
		{"", "PLAINTEXT", ""},
		{"console.enable=false;console.listener.name=none", "", ""},
		{"http.listener=", "", ""},
		{"console.masking.file=", "", "nothing would be masked"},
		{two("PLAINTEXT", "SSL"), "IN", ""},
		{two("PLAINTEXT", "SASL_SSL") + anonymousRoot + "console.client.config=DIR/trust.properties", "OUT", ""},
		{two("SASL_SSL", "PLAINTEXT"), "IN", ""},
		{two("SASL_SSL", "SASL_SSL"), "OUT", ""},
		{anonymousRoot, "", "every visitor would be User:ANONYMOUS"},
		{anonymousRoot + "console.listener.name=plaintext", "PLAINTEXT", ""},
		{two("PLAINTEXT", "SSL") + certificates, "", "OUT asks clients for a certificate"},
		{two("PLAINTEXT", "SASL_SSL") + certificates, "", "OUT asks clients for a certificate"},
		{two("PLAINTEXT", "SSL") + certificates + "console.listener.name=OUT", "", "never presents the node's"},
		{two("PLAINTEXT", "SSL") + certificates + "console.listener.name=OUT;console.client.config=DIR/trust.properties", "", "never presents the node's"},
		{two("PLAINTEXT", "SSL") + certificates + "console.listener.name=OUT;console.client.config=DIR/client.properties", "OUT", ""},
		{"console.listener.name=other", "", "OTHER is not an advertised listener; choose one of PLAINTEXT"},
		{"console.client.config=DIR/missing", "", "console.client.config: open "},
		{"console.allowed.hosts=a.example,*.example", "", `"*.example" is not a host name`},
		{"console.connect.url=connect:8083", "", "console.connect.url: write it as"},
		{oidc + "http://idp.example", "", "use an https URL"},
		{oidc + "https://idp.example", "", "PLAINTEXT does not accept tokens"},
		{oidc + "https://idp.example;console.oidc.redirect.url=https://console.example", "", "its path must be /auth/oidc/callback"},
		{"console.oidc.client.id=console", "", "console.oidc.issuer.url: a login by OpenID Connect needs it"},
	} {
		b, err := New(
			properties(t, "node.id=1\nlog.dirs=/data\nlisteners=PLAINTEXT://127.0.0.1:9092\nhttp.listener=127.0.0.1:8080\nconsole.enable=true"),
			properties(t, strings.NewReplacer(";", "\n", "DIR", dir).Replace(test.settings)))
		switch {
		case test.problem != "":
			if err == nil || !strings.Contains(err.Error(), test.problem) {
				t.Errorf("%s: %v; want %s", test.settings, err, test.problem)
			}
		case err != nil:
			t.Errorf("%s: %v", test.settings, err)
		case b.Console.Listener != test.listener:
			t.Errorf("%s: listener %q, want %q", test.settings, b.Console.Listener, test.listener)
		case b.Console.Client != nil && b.Console.Client.SASL():
			t.Errorf("%s: the console has the file's credentials", test.settings)
		}
	}
}
