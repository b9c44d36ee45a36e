package cluster

import (
	"bytes"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/security/auth/jaas"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/internal/security/clientsec"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// logText collects the log of a site.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func mustNotSay(t *testing.T, text any, words ...string) {
	t.Helper()
	for _, word := range words {
		if strings.Contains(fmt.Sprint(text), word) {
			t.Fatalf("%q is in %s", word, text)
		}
	}
}

// createWith tries to create a link to the source with these security settings.
func (s *site) createWith(source *site, settings clientsec.Settings) (linkapi.Outcome, error) {
	return s.try(linkapi.Command{Op: linkapi.OpCreate, Spec: specFor(source), Credentials: &linkapi.Credentials{Source: settings}})
}

func changed(s clientsec.Settings, pairs ...string) clientsec.Settings {
	s = maps.Clone(s)
	for i := 0; i < len(pairs); i += 2 {
		s[pairs[i]] = pairs[i+1]
	}
	return s
}

func writeFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	testclient.Must(t, os.WriteFile(path, content, 0o600))
	return path
}

func TestSourceWithSCRAMOverTLS(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const password = "hunter2-right"
		source := newSite(t, embedded.TLS(), embedded.User("link", password), embedded.Topic("orders", 1))
		source = source.as(source.ClientOptions("link")...)
		write(t, source.Client, "orders", 0, "a")
		var log logText
		logger := slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		target := newSite(t, embedded.Config("audit.changes", "true"), embedded.Logger(logger))
		right := clientsec.Select(source.ClientProperties("link"))
		stranger, err := certs.NewAuthority("stranger")
		testclient.Must(t, err)

		for cause, settings := range map[string]clientsec.Settings{
			"rejects the link's login":     changed(right, clientsec.JAASConfig, jaas.ScramModule+` required username="link" password="hunter2-wrong";`),
			"not signed by a CA":           changed(right, "ssl.truststore.certificates", string(stranger.Pair().Certificate)),
			"if its listener uses TLS":     changed(right, clientsec.Protocol, "SASL_PLAINTEXT"),
			"check security.protocol":      changed(right, clientsec.Protocol, "SSL"),
			"sasl.jaas.config: ":           changed(right, clientsec.JAASConfig, jaas.ScramModule+` required password="hunter2-unclosed;`),
			"ssl.keystore.location names ": changed(right, "ssl.keystore.location", "-----BEGIN hunter2"),
		} {
			_, err := target.createWith(source, settings)
			mustSay(t, err, cause)
			mustNotSay(t, err, "hunter2")
		}
		created, err := target.createWith(source, right)
		testclient.Must(t, err)
		target.mustHave("orders", "0@0=a")

		shown, err := json.Marshal([]linkapi.Outcome{created, target.do(linkapi.Command{Op: linkapi.OpStatus}), target.do(linkapi.Command{Op: linkapi.OpCheck})})
		testclient.Must(t, err)
		mustSay(t, string(shown), "SASL_SSL SCRAM-SHA-512")
		mustNotSay(t, string(shown), "hunter2", "BEGIN")
		target.do(linkapi.Command{Op: linkapi.OpFailover, DryRun: true})
		target.do(linkapi.Command{Op: linkapi.OpPause})
		wait.For(t, "the audit log has the commands", func() error {
			if text := log.String(); !strings.Contains(text, `"operation":"pause"`) {
				return fmt.Errorf("the log is:\n%s", text)
			}
			return nil
		})
		mustSay(t, &log, "link:"+linkName, "credentials=[hidden], source="+source.Addrs()[0])
		mustNotSay(t, &log, "hunter2", "BEGIN", `"operation":"fail-over"`)
	})
}

func TestSourceWithMutualTLS(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		ca, err := certs.NewAuthority("clients")
		testclient.Must(t, err)
		pair, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "link"}})
		testclient.Must(t, err)
		source := newSite(t, embedded.TLS(), embedded.Topic("orders", 1), embedded.Config("ssl.client.auth", "required"),
			embedded.Config("ssl.truststore.type", "PEM"), embedded.Config("ssl.truststore.certificates", string(ca.Pair().Certificate)))
		anonymous := clientsec.Select(source.ClientProperties(""))
		withFile := changed(anonymous, "ssl.keystore.location", writeFile(t, pair.Keystore()))
		security, err := clientsec.New(withFile)
		testclient.Must(t, err)
		write(t, source.NewClient(security.Options()...), "orders", 0, "a")

		target := newSite(t)
		_, err = target.createWith(source, anonymous)
		mustSay(t, err, "client certificate")
		inlined, err := withFile.Inline()
		testclient.Must(t, err)
		_, err = target.createWith(source, inlined)
		testclient.Must(t, err)
		target.mustHave("orders", "0@0=a")
	})
}

func TestLinkReadsNothingOfItsBroker(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.User("link", "hunter2"))
		target := newSite(t)
		path := writeFile(t, []byte("hunter2"))
		login := clientsec.Settings{clientsec.Protocol: "SASL_PLAINTEXT", clientsec.Username: "link"}
		for _, name := range []string{
			clientsec.PasswordFile, clientsec.CAFile, clientsec.CertificateFile, clientsec.KeyFile, "ssl.keystore.location", "ssl.truststore.location",
			clientsec.JAASFile, "sasl.kerberos.keytab", "sasl.kerberos.ticket.cache.file", "sasl.kerberos.config.file",
		} {
			_, err := target.createWith(source, changed(login, name, " "+path))
			mustSay(t, err, name+" names a file")
		}
		for name, value := range map[string]string{
			clientsec.TokenURL:   "FILE:" + filepath.ToSlash(path),
			clientsec.JAASConfig: fmt.Sprintf("%s required ssl.truststore.location=%s;", jaas.OAuthBearerModule, jaas.Quote(path)),
		} {
			_, err := target.createWith(source, changed(login, name, value))
			mustSay(t, err, name+" names a file")
		}
		// A reference to a file or a variable is only a password, and the wrong one.
		reference := fmt.Sprintf("${file:%s:password}", writeFile(t, []byte("password=hunter2")))
		providers := changed(login, "config.providers", "file", "config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider")
		_, err := target.createWith(source, changed(providers, clientsec.Password, reference))
		mustSay(t, err, "rejects the link's login")
		_, err = target.createWith(source, changed(providers, clientsec.Password, "hunter2"))
		testclient.Must(t, err)
	})
}

func TestStatusHidesWhatTheClientMayNotDescribe(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("open", 1), embedded.Topic("secret", 1), embedded.Topic("secret-taken", 1))
		target := newSite(t, embedded.Topic("secret-taken", 1), embedded.User("admin", "a"), embedded.User("viewer", "v"),
			embedded.Allow("admin", "cluster", "Alter"), embedded.Allow("viewer", "cluster", "Describe"), embedded.Allow("viewer", "topic:open", "Describe"))
		operator, viewer := target.as(target.ClientOptions("admin")...), target.as(target.ClientOptions("viewer")...)
		spec := specFor(source)
		spec.Topics.Include = []string{"open", "secret.*"}
		spec.Groups.Exclude = []string{"secret-group"}
		spec.ACLs = linkapi.Filter{}
		if s := operator.link(spec); len(s.Topics) != 2 || len(s.Skipped) != 1 {
			t.Fatalf("the operator sees %+v", s)
		}

		shown, err := json.Marshal(viewer.do(linkapi.Command{Op: linkapi.OpStatus, Partitions: true}))
		testclient.Must(t, err)
		mustSay(t, string(shown), `"name":"open"`)
		mustNotSay(t, string(shown), "secret")
		for _, pattern := range []string{"s.*", "none"} {
			_, err = viewer.try(linkapi.Command{Op: linkapi.OpStatus, Topics: []string{pattern}})
			mustSay(t, err, "matches no topic of the link that the client may describe")
		}
		_, err = viewer.try(linkapi.Command{Op: linkapi.OpPause})
		mustSay(t, err, "CLUSTER_AUTHORIZATION_FAILED")
	})
}
