package cli

import (
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/connectcmd"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// The tests of apply_*_test.go run apply, diff and export against brokers, a schema registry and a
// Connect worker. test/compat/cli/apply.sh tests queues and connectors against Apache Kafka.

const (
	// secret starts every secret of the tests. No command may print it.
	secret = "hunter2"

	failed     = 1
	incomplete = 3
	differs    = 4
)

// applyVariables are those that the files of the tests, and the exports, refer to. TestMain sets them.
var applyVariables = map[string]string{
	"ONE": secret + "-one",
	"TWO": secret + "-two",

	"USER_ADMIN_PASSWORD":            secret + "-admin",
	"USER_READER_PASSWORD":           secret + "-reader",
	"USER_MOLDAU__EMBEDDED_PASSWORD": secret + "-own",
	"USER_SHOP_PASSWORD":             secret + "-shop",
	"LINK_EAST_SASL_USERNAME":        "admin",
	"LINK_EAST_SASL_PASSWORD":        secret + "-admin",
	"CONNECTOR_HOOK_HTTP_API_URL":    secret + "-token",
	"CONNECTOR_HOOK_HEADERS":         "X-Key:" + secret + "-header",
	"SCHEMA_PERSON_V1_KEY":           secret + "-property",
}

// A site is a cluster with logins and ACLs, its registry and its worker, as one user sees them.
type site struct {
	*testcluster.Cluster // with the clients of admin
	t                    *testing.T
	dir                  string
	user                 string
	registry             string
	connect              string // "" until startWorker
	stopWorker           func() // nil until startWorker
}

func newSite(t *testing.T, options ...embedded.Option) *site {
	cluster := testcluster.Start(t, append(options, embedded.SchemaRegistry(), embedded.Config("super.users", "User:admin"),
		embedded.User("admin", secret+"-admin"), embedded.User("reader", secret+"-reader"),
		embedded.Allow("reader", "cluster", "Describe"), embedded.Allow("reader", "topic:moldau-dev-*", "Describe"))...)
	return &site{Cluster: cluster.As("admin"), t: t, dir: t.TempDir(), user: "admin", registry: cluster.SchemaRegistryURL()}
}

func (s *site) startWorker() *site {
	settings := connectcmd.DevWorkerSettings(s.Addrs())
	maps.Copy(settings, s.ClientProperties("admin"))
	settings["table.warehouse"] = s.t.TempDir()
	settings["rest.authentication.enable"] = "true"
	settings["config.providers"] = "env"
	settings["config.providers.env.param.allowlist.pattern"] = "ONE"
	s.connect, s.stopWorker = serveWorker(s.t, settings)
	return s
}

// close ends a site with a worker before the test does.
func (s *site) close() {
	s.stopWorker()
	s.Client.Close()
	s.Must(s.Close())
}

func (s site) as(user string) *site {
	s.user = user
	return &s
}

func (s *site) environ() []string {
	return []string{
		"HOME=" + s.dir, "XDG_CONFIG_HOME=" + s.dir, "MOLDAU_BROKERS=" + s.Addrs()[0], "MOLDAU_SASL_PASSWORD=" + secret + "-" + s.user,
		"MOLDAU_REGISTRY_URL=" + s.registry, "MOLDAU_CONNECT_URL=" + s.connect,
	}
}

func (s *site) args(args ...string) []string {
	return slices.Concat(args, []string{"--sasl-user", s.user, "--timeout", "1m"})
}

// An output is what a command has printed.
type output struct {
	t           *testing.T
	stdout, all string
}

// run runs a command, which must end with a status.
func (s *site) run(status int, args ...string) output {
	s.t.Helper()
	var stdout, stderr strings.Builder
	program := Program{Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr, Environ: s.environ()}
	got := program.Main(s.t.Context(), s.args(args...))
	out := output{t: s.t, stdout: stdout.String(), all: stdout.String() + stderr.String()}
	if got != status {
		s.t.Fatalf("%v ended with %d, want %d:\n%s", args, got, status, out.all)
	}
	return out.lacks(secret)
}

func (o output) has(texts ...string) output {
	o.t.Helper()
	for _, text := range texts {
		if !strings.Contains(o.all, text) {
			o.t.Errorf("the output lacks %q:\n%s", text, o.all)
		}
	}
	return o
}

func (o output) lacks(texts ...string) output {
	o.t.Helper()
	for _, text := range texts {
		if strings.Contains(o.all, text) {
			o.t.Errorf("the output has %q:\n%s", text, o.all)
		}
	}
	return o
}

func (s *site) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	s.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// with runs a command on a file that has sections from its first line on.
func (s *site) with(command string, status int, sections string, flags ...string) output {
	s.t.Helper()
	file := s.write("c.yaml", strings.TrimPrefix(sections, "\n")+"\nversion: 1\n")
	return s.run(status, append([]string{command, "-f", file}, flags...)...)
}

// apply applies sections, after which nothing may differ.
func (s *site) apply(sections string, flags ...string) output {
	s.t.Helper()
	out := s.with("apply", 0, sections, flags...)
	s.with("diff", 0, sections, slices.DeleteFunc(flags, func(flag string) bool { return flag == "--allow-data-loss" })...)
	return out
}

// refuses checks that apply fails before its first change, which would be that of a quota.
func (s *site) refuses(sections string, flags ...string) output {
	s.t.Helper()
	out := s.with("apply", failed, sections+"\nquotas: [{user: witness, limits: {producer_byte_rate: 1MB}}]", flags...)
	s.run(0, "export", "--scope", "quotas").lacks("witness")
	return out
}

func (s *site) request(method, url, body string) (status int, response string) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, url, strings.NewReader(body))
	s.Must(err)
	req.SetBasicAuth(s.user, secret+"-"+s.user)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	s.Must(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	s.Must(err)
	return resp.StatusCode, string(text)
}

// call sends a request that must succeed.
func (s *site) call(method, url, body string) output {
	s.t.Helper()
	status, response := s.request(method, url, body)
	if status >= http.StatusMultipleChoices {
		s.t.Fatalf("%s %s: %d %s", method, url, status, response)
	}
	return output{t: s.t, all: response}
}

// receiver returns the URL of a server for HTTP sinks.
func receiver(t *testing.T) string { return virtual.Server(t, http.NotFoundHandler()).URL }
