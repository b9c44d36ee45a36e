package cli

import (
	"context"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// getText returns the status and the body of a response. login is USER:PASSWORD, or "".
func getText(url, login string) (string, error) {
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	if user, password, ok := strings.Cut(login, ":"); ok {
		req.SetBasicAuth(user, password)
	}
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", string(body)), err
}

// scriptGet is the script command "get FILE PATH", which requests PATH of the URL in FILE.
func scriptGet(ts *testscript.TestScript, _ bool, args []string) {
	text, err := getText(strings.TrimSpace(ts.ReadFile(args[0]))+args[1], "")
	ts.Check(err)
	fmt.Fprint(ts.Stdout(), text)
}

// startConsole runs moldau console until the test ends, and returns its URL.
func startConsole(t *testing.T, args ...string) string {
	t.Helper()
	return startConsoleIn(t, nil, args...)
}

func startConsoleIn(t *testing.T, environ []string, args ...string) string {
	t.Helper()
	var stdout, stderr clitest.Buffer
	p := &Program{Stdout: &stdout, Stderr: &stderr, Environ: environ}
	ctx, cancel := context.WithCancel(t.Context())
	var status int
	exited, exit := context.WithCancel(context.Background())
	go func() {
		defer exit()
		status = p.Main(ctx, append([]string{"console", "--listen", "127.0.0.1:0"}, args...))
	}()
	t.Cleanup(func() {
		cancel()
		if <-exited.Done(); status != command.StatusOK {
			t.Errorf("status %d: %s", status, stderr.String())
		}
	})
	wait.Until(t, "the URL", func() bool { return strings.HasSuffix(stdout.String(), "\n") || exited.Err() != nil })
	return strings.TrimSpace(stdout.String())
}

// In virtual time, the dialer that package clientsec adds to a login would replace the console's, which has TLS.
func TestRealConsoleActsAsTheOperatorOnlyOnRequest(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, embedded.TLS(), embedded.User("ops", "ops-secret"), embedded.User("ann", "ann-secret"))
	file := propertiesFile(t, cluster.ClientProperties("ops"))
	shared, personal := startConsole(t, "--command-config", file), startConsole(t, "--command-config", file, "--as-me")
	for _, c := range []struct{ url, login, want string }{
		{shared + "/api/v1/cluster/health", "", "401 "},
		{shared + "/api/v1/cluster/health", "ann:ann-secret", "200 "},
		{shared + "/api/v1/session", "ann:ann-secret", `"user":"ann"`},
		{personal + "/api/v1/cluster/health", "", "200 "},
		{personal + "/api/v1/session", "", `"user":"ops"`},
	} {
		if got, err := getText(c.url, c.login); !strings.Contains(got, c.want) {
			t.Errorf("%s as %q: %s, %v; want %s", c.url, c.login, got, err, c.want)
		}
	}
}

func TestConsoleDoesNotShareAClientCertificate(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		authority, err := certs.NewAuthority("test")
		if err != nil {
			t.Fatal(err)
		}
		pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "ops"}})
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "ops.pem")
		if err := os.WriteFile(file, pair.Keystore(), 0o600); err != nil {
			t.Fatal(err)
		}
		got := startCluster(t).run("", "console", "--listen", "127.0.0.1:0", "--tls-cert", file, "--tls-key", file)
		if got.status != command.StatusUsage || !strings.Contains(got.stderr, "every visitor would act with the client certificate") {
			t.Errorf("status %d: %s", got.status, got.stderr)
		}
	})
}

func TestConsoleServesContexts(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		open, secured := testcluster.Start(t, embedded.Topic("opens", 1)), testcluster.Start(t, embedded.User("ops", "ops-secret"))
		home := t.TempDir()
		environ := []string{"XDG_CONFIG_HOME=" + home, "MOLDAU_SASL_PASSWORD=ops-secret"}
		run := func(args ...string) string {
			var out clitest.Buffer
			status := (&Program{Stdout: &out, Stderr: &out, Environ: environ}).Main(t.Context(), args)
			return fmt.Sprint(status, " ", out.String())
		}
		run("ctx", "add", "eu/test", "-b", open.Addrs()[0], "--connect-url", "http://connect.invalid")
		run("ctx", "add", "prod", "-b", "SASL_PLAINTEXT://"+secured.Addrs()[0])
		url := startConsoleIn(t, environ, "--clusters", "test=eu/test,prod", "--read-only-clusters", "prod")
		for path, want := range map[string]string{
			"/api/v1/topics":                "opens",
			"/clusters/test/api/v1/session": `"read_only":false,"registry":false,"connect":true`,
			"/clusters/prod/api/v1/session": `"read_only":true,"registry":false,"connect":false`,
			"/clusters/prod/api/v1/topics":  "401 ",
		} {
			if got, err := getText(url+path, ""); !strings.Contains(got, want) {
				t.Errorf("%s: %s, %v; want %s", path, got, err, want)
			}
		}
		for args, want := range map[string]string{
			"prod,prod":                      "twice",
			"prod,live=prod":                 "the same brokers",
			"eu/test":                        "NAME=CONTEXT",
			"prdo":                           `context "prdo" does not exist`,
			"prod --sasl-user ops":           "cannot be used with --clusters",
			"prod --as-me":                   "has no login",
			"prod --read-only-clusters prdo": "not one of --clusters",
			"prod --masking-file=":           "is empty",
			"prod --masking-file none.yaml":  "cannot read the masking rules",
		} {
			if got := run(strings.Fields("console --listen 127.0.0.1:0 --clusters " + args)...); !strings.Contains(got, want) {
				t.Errorf("--clusters %s: %s; want %s", args, got, want)
			}
		}
	})
}
