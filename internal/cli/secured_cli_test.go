package cli

import (
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// runSecured runs a command, which must fail with problem in its message, or succeed if that is "".
func runSecured(t *testing.T, problem, args string, env ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	words := strings.Fields(args)
	if words[0] != "ctx" {
		words = append(words, "--timeout=1m")
	}
	status := (&Program{Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr, Environ: env}).Main(t.Context(), words)
	if (status == 0) != (problem == "") || !strings.Contains(stderr.String(), problem) || strings.Contains(stdout.String()+stderr.String(), "sesame") {
		t.Errorf("moldau %s: status %d, want %q and no secret in:\n%s%s", args, status, problem, &stdout, &stderr)
	}
	return stdout.String()
}

func propertiesFile(t *testing.T, properties map[string]string) string {
	text := "\xef\xbb\xbf"
	for name, value := range properties {
		text += fmt.Sprintf("%s = %s\r\n", name, strings.ReplaceAll(value, "\n", `\n`))
	}
	return writeTemp(t, "client.properties", text)
}

func TestCommandsOnASecuredCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startSecured(t, []embedded.Option{embedded.Topic("t", 1), embedded.Topic("hidden", 1), sesameUser("ann"), embedded.Allow("ann", "topic:t", "Write")})
		at, ca := c.Addrs()[0], writeTemp(t, "ca.pem", c.ClientProperties("")["ssl.truststore.certificates"])
		secure, password, asAdmin := " -b "+at+" --tls-ca "+ca, "MOLDAU_SASL_PASSWORD=sesame-ann", propertiesFile(t, c.ClientProperties("admin"))
		runSecured(t, "", "put t hello --sasl-user ann"+secure, password) // first, because cat does not read an empty topic
		for args, problem := range map[string]string{
			"put t hello --sasl-user admin --sasl-mechanism PLAIN --sasl-password-file " + writeTemp(t, "p", "sesame-admin\n") + secure: "",
			"cluster health --command-config " + asAdmin:                                                   "",
			"connect test connector.class=FileStreamSink topics=t --idle 10ms --command-config " + asAdmin: "",

			"topic ls -b " + at:                                                   "expects TLS",
			"topic ls -b SSL://" + at:                                             "not signed by a trusted CA",
			"topic ls" + secure:                                                   "needs a login by PLAIN, SCRAM-SHA-256, SCRAM-SHA-512",
			"topic ls -b SASL_SSL://" + at:                                        "SASL_SSL needs credentials",
			"topic ls --sasl-user admin" + secure:                                 `rejected the login of user "admin"`,
			"topic ls --sasl-user ann --sasl-mechanism PLAIN -b " + at:            "would be sent unencrypted",
			"topic ls --sasl-user= -b " + at:                                      "--sasl-user is empty",
			"topic ls --command-config " + writeTemp(t, "c", "sasl.username=ann"): "no security.protocol",

			"cat t -e --sasl-user ann" + secure:              "lacks a right on the topic",
			"put hidden x --sasl-user ann" + secure:          "lacks a right on the topic",
			"topic create u --sasl-user ann" + secure:        "lacks a right on the topic",
			"topic rm t --sasl-user ann" + secure:            "lacks a right on the topic",
			"topic describe hidden --sasl-user ann" + secure: "lacks a right on the topic",
			"group ls --sasl-user ann" + secure:              "",
			"put t x --atomic --sasl-user ann" + secure:      "lacks a right on the transactional ID",
		} {
			runSecured(t, problem, args, password)
		}
		runSecured(t, "there is no password", "topic ls --sasl-user ann"+secure)
		if got := runSecured(t, "", "cat t -e", "MOLDAU_COMMAND_CONFIG="+asAdmin); got != "hello\nhello\n" {
			t.Errorf("read %q", got)
		}

		dir := t.TempDir()
		home := "XDG_CONFIG_HOME=" + dir
		runSecured(t, "", "ctx add admin --command-config "+asAdmin, home)
		runSecured(t, "", "ctx add ann --use --sasl-user ann"+secure, home, password)
		if got := runSecured(t, "", "ctx ls -o json", home); strings.Count(got, "********") != 2 {
			t.Errorf("two secrets should be masked in %s", got)
		}
		if info, err := os.Stat(filepath.Join(dir, "moldau", "contexts.json")); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the file of contexts: %v, %v", info, err)
		}
		if got := runSecured(t, "", "topic ls", home); strings.Contains(got, "hidden") {
			t.Errorf("ann sees %s", got)
		}
		runSecured(t, "", "topic describe hidden --context admin", home, "MOLDAU_SASL_USER=ann", password)
		runSecured(t, "needs a login", "topic ls"+secure, home) // the current context's password stays with its brokers
	})
}

func TestCommandsWithClientCertificates(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		ca, err := certs.NewAuthority("clients")
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "ann"}})
		if err != nil {
			t.Fatal(err)
		}
		c := testcluster.Start(t, embedded.TLS(), embedded.Topic("t", 1), embedded.Allow("CN=ann", "topic:t", "Write"), embedded.Config("ssl.client.auth", "required"),
			embedded.Config("ssl.truststore.type", "PEM"), embedded.Config("ssl.truststore.certificates", string(ca.Pair().Certificate)))
		put := "put t x --command-config " + propertiesFile(t, c.ClientProperties(""))
		runSecured(t, "client certificate", put)
		put += " --tls-cert " + writeTemp(t, "cert", string(pair.Certificate)) + " --tls-key " + writeTemp(t, "key", string(pair.Key))
		runSecured(t, "", put)
		runSecured(t, "does not use SASL", put+" --sasl-user ann", "MOLDAU_SASL_PASSWORD=sesame")
		runSecured(t, "with TLS", "topic ls --tls -b "+testcluster.Start(t).Addrs()[0])
	})
}
