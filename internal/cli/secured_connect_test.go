package cli

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

var workerStorage = []string{"GROUP", "workers", "CONFIGS", "configs", "OFFSETS", "offsets", "STATUSES", "statuses"}

// workerUsers are the worker's user, and two of its REST API.
func workerUsers(t *testing.T) []embedded.Option {
	return append(documented(t, "worker", "use/connect/README.md", "ACLs of a worker", workerStorage...),
		sesameUser("operator"), embedded.Allow("operator", "topic:configs", "Write"),
		sesameUser("viewer"), embedded.Allow("viewer", "topic:configs", "Describe"))
}

type restAPI struct {
	t   *testing.T
	url string
}

// withPairs adds pairs of a name and a value to settings.
func withPairs(settings map[string]string, pairs []string) map[string]string {
	for i := 0; i < len(pairs); i += 2 {
		settings[pairs[i]] = pairs[i+1]
	}
	return settings
}

func startSecuredWorker(t *testing.T, c *testcluster.Cluster, more ...string) restAPI {
	settings := c.ClientProperties("worker")
	maps.Copy(settings, map[string]string{
		"group.id": "workers", "config.storage.topic": "configs", "offset.storage.topic": "offsets", "status.storage.topic": "statuses",
		"offset.storage.partitions": "1", "status.storage.partitions": "1", "offset.flush.interval.ms": "50", "session.timeout.ms": "30000",
		"key.converter": "StringConverter", "value.converter": "StringConverter",
		"exactly.once.source.support": "enabled", "rest.authentication.enable": "true", "rest.authentication.mechanisms": "SCRAM-SHA-256",
	})
	url, _ := serveWorker(t, withPairs(settings, more))
	return restAPI{t: t, url: url}
}

// do sends a request. login is USER, USER:PASSWORD, or a whole header with a space in it.
func (a restAPI) do(want int, login, method, path string, body any) string {
	a.t.Helper()
	var payload []byte
	if body != nil {
		payload, _ = json.Marshal(body)
	}
	req, _ := http.NewRequestWithContext(a.t.Context(), method, a.url+path, strings.NewReader(string(payload)))
	req.Close = true
	req.Header.Set("Content-Type", "application/json")
	switch name, password, given := strings.Cut(login, ":"); {
	case strings.Contains(login, " "):
		req.Header.Set("Authorization", login)
	case given:
		req.SetBasicAuth(name, password)
	case name != "":
		req.SetBasicAuth(name, "sesame-"+name)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != want || strings.Contains(string(text), "sesame") {
		a.t.Fatalf("%s %s as %q: %d %s, want %d and no secret", method, path, login, resp.StatusCode, text, want)
	}
	return string(text)
}

func TestConnectWithTheDocumentedACLs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startSecured(t, []embedded.Option{embedded.Nodes(3)}, workerUsers(t),
			documented(t, "source", "use/connect/README.md", "ACLs of a source", append(workerStorage, "NAME", "in", "TOPIC", "orders")...),
			documented(t, "sink", "use/connect/README.md", "ACLs of a sink", "NAME", "out", "TOPIC", "orders"))
		api, file := startSecuredWorker(t, c), filepath.Join(t.TempDir(), "out")
		api.do(201, "operator", "PUT", "/connectors/in/config", map[string]string{
			"connector.class": "DatagenSource", "topic": "orders", "rate": "0", "limit": "20", "exactly.once.support": "required",
			"topic.creation.default.partitions": "2", "producer.override.sasl.jaas.config": c.ClientProperties("source")["sasl.jaas.config"],
		})
		c.Consume("orders", 20)
		api.do(201, "operator", "PUT", "/connectors/out/config", map[string]string{
			"connector.class": "FileStreamSink", "topics": "orders", "file": file,
			"consumer.override.sasl.username": "sink", "consumer.override.sasl.password": "sesame-sink",
		})
		// A new config makes the worker fence the source's task, which resumes from its offset.
		api.do(200, "operator", "PATCH", "/connectors/in/config", map[string]string{"limit": "30"})
		pollState(t, "30 lines", func() (bool, any) {
			text, _ := os.ReadFile(file)
			return strings.Count(string(text), "\n") == 30, api.do(200, "viewer", "GET", "/connectors?expand=status", nil)
		})
	})
}

func TestMirrorAndItsSecrets(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		from := startSecured(t, []embedded.Option{embedded.Topic("t", 1), sesameUser("mirror"), embedded.Allow("mirror", "topic:t", "Read", "DescribeConfigs")})
		to := startSecured(t, workerUsers(t), []embedded.Option{embedded.Allow("worker", "topic:source.*", "Create", "Read", "Write", "Alter", "DescribeConfigs", "AlterConfigs")})
		from.Produce(&kgo.Record{Topic: "t", Value: []byte("v")})
		api, config := startSecuredWorker(t, to), map[string]string{"connector.class": "Mirror"}
		for name, value := range from.ClientProperties("mirror") {
			config["source.cluster."+name] = value
		}
		const path, brokers = "/connectors/m/config", "source.cluster.bootstrap.servers"
		api.do(201, "operator", "PUT", path, config)
		if got := to.Consume("source.t", 1)[0].Value; string(got) != "v" {
			t.Errorf("mirrored %q", got)
		}

		var masked map[string]string
		if err := json.Unmarshal([]byte(api.do(200, "viewer", "GET", path, nil)), &masked); err != nil {
			t.Fatal(err)
		}
		api.do(200, "operator", "PUT", path, masked)
		masked[brokers] = to.Addrs()[0]
		for method, body := range map[string]map[string]string{"PUT": masked, "PATCH": {brokers: masked[brokers]}} {
			if got := api.do(400, "operator", method, path, body); !strings.Contains(got, "masked value") {
				t.Errorf("%s of another host: %s", method, got)
			}
		}
		delete(config, "source.cluster.sasl.jaas.config")
		if got := api.do(400, "operator", "PUT", path, config); !strings.Contains(got, "needs a user and a password") {
			t.Errorf("without credentials of its own: %s", got)
		}
		config["source.cluster.sasl.username"], config["source.cluster.sasl.password.file"] = "mirror", writeTemp(t, "password", "sesame-mirror")
		if got := api.do(400, "operator", "PUT", path, config); !strings.Contains(got, "files.allowed.paths") {
			t.Errorf("with a file of the worker's: %s", got)
		}
	})
}

func TestRESTLogin(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startSecured(t, workerUsers(t), []embedded.Option{sesameUser("stranger")})
		api := startSecuredWorker(t, c)
		api.do(200, "", "GET", "/livez", nil)
		for _, path := range []string{"/connectors", "/metrics", "/health", "/openapi.json"} {
			api.do(401, "", "GET", path, nil)
			api.do(403, "stranger", "GET", path, nil)
			api.do(200, "viewer", "GET", path, nil)
		}
		api.do(401, "Bearer token", "GET", "/connectors", nil)
		api.do(403, "viewer", "DELETE", "/connectors/c", nil)
		api.do(404, "operator", "DELETE", "/connectors/c", nil)

		home := "HOME=" + t.TempDir()
		runSecured(t, "needs a login; give --sasl-user", "connect ls --url "+api.url, home)
		runSecured(t, "401 Unauthorized; check the user", "connect ls --sasl-user operator --url "+api.url, home, "MOLDAU_SASL_PASSWORD=wrong")
		runSecured(t, "", "ctx add c --use -b kafka.invalid --sasl-user viewer", home, "MOLDAU_SASL_PASSWORD=sesame-viewer")
		runSecured(t, "needs a login", "connect ls --url "+api.url, home) // not the context's worker
		runSecured(t, "", "connect ls --context c --url "+api.url, home)
		runSecured(t, "", "ctx add c --replace -b kafka.invalid --sasl-user viewer --connect-url "+api.url, home, "MOLDAU_SASL_PASSWORD=sesame-viewer")
		runSecured(t, `user "viewer" needs Write on topic "configs"`, "connect rm c", home)
		runSecured(t, `user "viewer" needs Write on topic "configs"`, "connect verify c d", home)
	})
}
