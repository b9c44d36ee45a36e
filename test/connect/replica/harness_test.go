//go:build manual && linux

package replica

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/nodes"
)

var (
	moldau = flag.String("moldau", "", "the binary of the broker and the worker")
	dir    = flag.String("dir", "", "the directory with the broker's server.properties, for data and logs")
	port   = flag.Int("port", 0, "the broker's port; the worker's is 10 higher")
)

// patience is how long a test waits for what must happen.
const patience = 3 * time.Minute

type settings = map[string]string

func with(base, more settings) settings {
	all := maps.Clone(base)
	maps.Copy(all, more)
	return all
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func brokerAddress() string { return fmt.Sprint("127.0.0.1:", *port) }
func workerURL() string     { return fmt.Sprint("http://127.0.0.1:", *port+10) }

func startBroker(t *testing.T) *nodes.Node {
	command := []string{*moldau, "server", "--config", filepath.Join(*dir, "server.properties")}
	n := nodes.FromCommand(1, command, filepath.Join(*dir, "broker.log"))
	check(t, n.Start())
	t.Cleanup(n.Kill)
	return n
}

// startWorker starts the only worker of a group. command lacks the file with the worker's settings.
func startWorker(t *testing.T, group string, more settings, command ...string) *nodes.Node {
	const converter = "org.apache.kafka.connect.json.JsonConverter"
	return nodes.Worker{
		Command:  command,
		Dir:      *dir,
		Brokers:  brokerAddress(),
		Group:    group,
		URL:      workerURL(),
		Settings: with(settings{"key.converter": converter, "value.converter": converter}, more),
	}.Start(t)
}

func request(method, path string, body settings) (string, error) {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body) // strings cannot fail
	}
	req, err := http.NewRequest(method, workerURL()+path, bytes.NewReader(text))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if text, err = io.ReadAll(resp.Body); err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return string(text), err
}

func createConnector(t *testing.T, name string, config settings) {
	t.Helper()
	_, err := request("PUT", "/connectors/"+name+"/config", config)
	check(t, err)
}

// A database is the only one in use on its server.
type database struct {
	*servers.Postgres
	t    *testing.T
	name string
}

func startDatabase(t *testing.T) *database {
	server, err := servers.StartPostgres()
	check(t, err)
	t.Cleanup(server.Close)
	return &database{Postgres: server, t: t, name: server.NewDatabase(t)}
}

// run returns the first value of the last statement's result, if it has one. It connects anew,
// because the server may have been killed.
func (d *database) run(sql string) (value string) {
	d.t.Helper()
	conn, err := pgx.Connect(d.t.Context(), d.URL(d.name))
	check(d.t, err)
	defer conn.Close(d.t.Context())
	results, err := conn.PgConn().Exec(d.t.Context(), sql).ReadAll()
	check(d.t, err)
	if rows := results[len(results)-1].Rows; len(rows) > 0 {
		return string(rows[0][0])
	}
	return ""
}

// capture returns the config of a source that both Moldau and Debezium run.
func (d *database) capture(prefix string) settings {
	return settings{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": prefix, "slot.name": prefix,
		"database.hostname": "127.0.0.1", "database.port": strconv.Itoa(d.Port), "database.dbname": d.name,
		"database.user": servers.PostgresUser, "database.password": servers.PostgresPassword,
		"topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1",
	}
}
