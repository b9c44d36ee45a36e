package cli

import (
	"encoding/json"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/tables"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

const namespacesPath = "/iceberg/v1/namespaces"

// parquetCodec must not be zstd in virtual time: its encoders have channels, and are pooled for the process.
const parquetCodec = "iceberg.tables.auto-create-props.write.parquet.compression-codec"

// A lake has the table topics.orders, made by owner, and hr.both, which a sink that owner has
// written feeds from orders and salaries. clerk may read orders, and auditor both topics.
type lake struct {
	restAPI
	cluster *testcluster.Cluster
	dir     string
}

func startLake(t *testing.T) *lake {
	c := startSecured(t, workerUsers(t), documented(t, "worker", "use/tables.md", "ACLs of a table's worker", "TOPIC", "orders", "NAME", "orders")[1:], []embedded.Option{
		embedded.Topic("orders", 1), embedded.Topic("salaries", 1),
		embedded.Allow("worker", "topic:salaries", "Read"), embedded.Allow("worker", "group:connect-both", "Read"),
		embedded.Allow("viewer", "topic:orders", "Describe", "Write"), embedded.Allow("operator", "topic:own", "Read"),
		sesameUser("owner"), embedded.Allow("owner", "topic:configs", "Write"), embedded.Allow("owner", "topic:*", "Read"),
		sesameUser("clerk"), embedded.Allow("clerk", "topic:orders", "Read"),
		sesameUser("auditor"), embedded.Allow("auditor", "topic:*", "Read"),
	})
	value := []byte(`{"amount": 1}`)
	c.Produce(&kgo.Record{Topic: "orders", Value: value}, &kgo.Record{Topic: "salaries", Value: value})
	l := &lake{restAPI: restAPI{t: t}, cluster: c, dir: filepath.Join(t.TempDir(), "warehouse")}
	l.restAPI = startSecuredWorker(t, c, l.settings()...)
	l.do(201, "owner", "POST", "/tables", map[string]any{"topic": "orders", "settings": map[string]string{parquetCodec: "snappy"}})
	l.do(201, "owner", "PUT", "/connectors/both/config", sinkConfig("orders,salaries", "hr.both", parquetCodec, "snappy"))
	for name, rows := range map[string]string{"orders": `"rows":1`, "hr.both": `"rows":2`} {
		pollState(t, "the rows of "+name, func() (bool, any) {
			info := l.do(200, "owner", "GET", "/tables/"+name, nil)
			return strings.Contains(info, rows), info
		})
	}
	return l
}

// settings have secrets, which restAPI.do looks for in every response.
func (l *lake) settings() []string {
	return []string{
		"table.warehouse", l.dir, "table.commit.interval.ms", "100", "files.allowed.paths", l.t.TempDir(),
		"table.s3.access-key-id", "sesame-id", "table.s3.secret-access-key", "sesame-key", "table.token.secret", strings.Repeat("sesame", 6),
	}
}

func sinkConfig(topics, table string, more ...string) map[string]string {
	return withPairs(map[string]string{
		"connector.class": "IcebergSink", "topics": topics, "iceberg.tables": table,
		"iceberg.tables.auto-create-enabled": "true", "iceberg.control.commit.interval-ms": "100",
	}, more)
}

func (l *lake) shows(login, namespace, table string) {
	l.t.Helper()
	path := namespacesPath + "/" + namespace + "/tables"
	l.do(204, login, "HEAD", path+"/"+table, nil)
	for route, want := range map[string]string{
		namespacesPath: namespace, path: table, path + "/" + table: "_kafka_offset",
		"/tables": table, "/tables/" + namespace + "." + table: "_kafka_offset",
	} {
		l.says(want, l.do(200, login, "GET", route, nil))
	}
}

// hides checks that a table, which is alone in its namespace, looks like one that was never made.
func (l *lake) hides(login, namespace, table string) {
	l.t.Helper()
	const throughSink = "/iceberg/v1/sinks/626f7468/namespaces" // the warehouse "both"
	never := strings.NewReplacer("/"+namespace, "/never", "="+namespace, "=never", `"`+namespace+".", `"never.`)
	routes := []string{"/tables/" + namespace + "." + table}
	for _, root := range []string{namespacesPath, throughSink} {
		path := root + "/" + namespace
		routes = append(routes, root+"?parent="+namespace, path, path+"/tables", path+"/tables/"+table, root+"/x/tables/..%2F"+namespace+"%2F"+table,
			path+"%1F"+table+"%1Fmetadata/tables/version-hint.text")
	}
	for _, route := range routes {
		l.do(404, login, "HEAD", route, nil)
		if got, want := l.do(404, login, "GET", route, nil), l.do(404, login, "GET", never.Replace(route), nil); never.Replace(got) != want {
			l.t.Errorf("GET %s as %s: %s, but for a missing table %s", route, login, got, want)
		}
	}
	for route, name := range map[string]string{namespacesPath: namespace, throughSink: namespace, "/tables": table, "/tables?topic=orders": table} {
		if got := l.do(200, login, "GET", route, nil); strings.Contains(got, name) {
			l.t.Errorf("GET %s as %s names %s: %s", route, login, name, got)
		}
	}
}

func (l *lake) says(want, got string) {
	l.t.Helper()
	if !strings.Contains(got, want) {
		l.t.Errorf("the response lacks %q: %s", want, got)
	}
}

// token logs in as an OAuth client, and returns the header for further requests.
func (l *lake) token(status int, user, password string) string {
	l.t.Helper()
	resp, err := http.PostForm(l.url+"/iceberg/v1/oauth/tokens", url.Values{"grant_type": {"client_credentials"}, "client_id": {user}, "client_secret": {password}})
	if err != nil {
		l.t.Fatal(err)
	}
	defer resp.Body.Close()
	var body struct {
		Token string `json:"access_token"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil || resp.StatusCode != status {
		l.t.Fatalf("a token for %s: status %d, want %d: %v", user, resp.StatusCode, status, err)
	}
	return "Bearer " + body.Token
}

func TestTablesNeedReadOnEveryTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		l := startLake(t)
		l.shows("auditor", "hr", "both")
		l.shows("clerk", "topics", "orders")
		l.hides("clerk", "hr", "both")
		for _, stranger := range []string{"viewer", "operator"} {
			l.hides(stranger, "topics", "orders")
			l.hides(stranger, "hr", "both")
		}
		for _, route := range []string{"/tables", "/tables/orders", "/iceberg/v1/config", namespacesPath + "/topics/tables/orders"} {
			l.do(401, "", "GET", route, nil)
		}

		// A token has the rights of its user, and only in the catalog.
		token := l.token(200, "clerk", "sesame-clerk")
		l.do(200, token, "GET", namespacesPath+"/topics/tables/orders", nil)
		l.do(404, token, "GET", namespacesPath+"/hr/tables/both", nil)
		l.do(401, token+"AAAA", "GET", namespacesPath, nil)
		l.do(401, token, "GET", "/tables", nil)
		l.token(401, "clerk", "wrong")

		// The table itself knows its topics.
		l.do(400, "owner", "DELETE", "/tables/hr.both", nil)
		l.do(204, "owner", "DELETE", "/connectors/both", nil)
		l.shows("auditor", "hr", "both")
		l.hides("clerk", "hr", "both")

		// Another worker accepts the token. One without a login cannot apply ACLs.
		startSecuredWorker(t, l.cluster, l.settings()...).do(200, token, "GET", namespacesPath+"/topics", nil)
		open := startSecuredWorker(t, l.cluster, append(l.settings(), "rest.authentication.enable", "false")...)
		open.do(403, "", "GET", "/tables", nil)
		open.do(403, "", "GET", namespacesPath+"/topics/tables/orders", nil)
	})
}

func TestTablesAreChangedOnlyByTheirReaders(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		l := startLake(t)
		l.do(403, "clerk", "POST", "/tables", map[string]string{"topic": "orders", "name": "mine"})
		l.do(403, "clerk", "DELETE", "/tables/orders", nil)
		l.do(403, "operator", "POST", "/tables", map[string]string{"topic": "orders", "name": "mine"})
		l.do(403, "operator", "POST", "/tables", map[string]string{"topic": "own", "name": "orders"})
		l.do(404, "operator", "DELETE", "/tables/orders?purge=true", nil)
		l.do(403, "owner", "DELETE", "/tables/orders?purge=true", nil)
		l.do(403, "admin", "DELETE", namespacesPath+"/topics/tables/orders", nil)
		for want, config := range map[string]map[string]string{
			"needs READ":            sinkConfig("own,salaries", "my.copy"),
			"needs WRITE":           sinkConfig("own", "my.copy", "errors.deadletterqueue.topic.name", "orders"),
			"must list its topics":  sinkConfig("", "my.copy", "topics.regex", "sal.*"),
			"is not available":      sinkConfig("own", "hr.both"),
			"NAMESPACE.NAME":        sinkConfig("own", "hr.both.data"),
			"is not allowed":        sinkConfig("own", "my.copy", "iceberg.tables.auto-create-props.write.data.path", l.dir+"/hr/both/data"),
			"moldau.topics":         sinkConfig("own", "my.copy", "iceberg.tables.auto-create-props.moldau.topics", `{"version":1,"topics":[]}`),
			"files.allowed.paths":   sinkConfig("own", "hr.both", "iceberg.catalog.warehouse", t.TempDir()),
			"it overlaps":           sinkConfig("own", "hr.both", "iceberg.catalog.warehouse", "file://"+l.dir+"/"),
			"overlaps the worker's": sinkConfig("own", "warehouse.hr.both", "iceberg.catalog.warehouse", filepath.Dir(l.dir)),
		} {
			l.says(want, l.do(400, "operator", "PUT", "/connectors/mine/config", config))
		}
		l.says("needs READ", l.do(400, "operator", "PATCH", "/connectors/both/config", map[string]string{"iceberg.tables": "my.copy"}))
		l.do(204, "owner", "PUT", "/connectors/both/stop", nil)
		l.says("needs READ", l.do(403, "operator", "DELETE", "/connectors/both/offsets", nil))
		l.shows("clerk", "topics", "orders")

		l.do(200, "operator", "PUT", "/connector-plugins/IcebergSink/config/validate", sinkConfig("own", "my.copy", "name", "mine"))
		for _, r := range l.cluster.Consume("configs", 2) {
			if text := string(r.Value); strings.Contains(text, "sesame") || strings.Contains(text, "iceberg.catalog") {
				t.Errorf("the config topic has the worker's warehouse: %s", text)
			}
		}
		l.do(204, "admin", "DELETE", "/tables/orders?purge=true", nil)
		l.do(404, "admin", "GET", "/tables/orders", nil)
	})
}

func TestTablesFollowRightsAndTopics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		l := startLake(t)
		token := l.token(200, "clerk", "sesame-clerk")
		l.shows("clerk", "topics", "orders")
		l.shows("auditor", "hr", "both")

		adm := l.cluster.Admin
		rule := kadm.NewACLs().Allow("User:clerk").AllowHosts().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
		if _, err := adm.DeleteACLs(t.Context(), rule); err != nil {
			t.Fatal(err)
		}
		if _, err := adm.DeleteTopic(t.Context(), "salaries"); err != nil {
			t.Fatal(err)
		}
		for login, left := range map[string]int{"clerk": 0, "auditor": 1} {
			poll(t, "the rights of "+login+" to expire", func() bool {
				var list []tables.Info
				return json.Unmarshal([]byte(l.do(200, login, "GET", "/tables", nil)), &list) == nil && len(list) == left
			})
		}
		l.hides("clerk", "topics", "orders")
		l.do(404, token, "GET", namespacesPath+"/topics/tables/orders", nil)
		l.hides("auditor", "hr", "both")

		if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "salaries"); err != nil {
			t.Fatal(err)
		}
		l.restAPI = startSecuredWorker(t, l.cluster, l.settings()...) // which remembers no rights
		l.hides("auditor", "hr", "both")
		l.hides("operator", "hr", "both")
		l.shows("owner", "hr", "both")
	})
}
