//go:build manual && unix

package copy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/wait"
)

var (
	moldau = flag.String("moldau", "", "the binary of the broker, the worker and the commands")
	dir    = flag.String("dir", "", "the directory for the workers' settings and logs")
	port   = flag.Int("port", 0, "the port of a running broker; workers listen from 10 higher")

	sourceProduct = flag.String("source", "postgres", "what is copied: postgres, mariadb, or mysql with its programs in MYSQL_BIN")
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

// A worker is the only one of its group.
type worker struct {
	*nodes.Node
	t   *testing.T
	url string
}

// startWorker starts a worker on the nth port for workers.
func startWorker(t *testing.T, group string, n int, more settings) *worker {
	url := fmt.Sprint("http://127.0.0.1:", *port+10+n)
	common := settings{
		"exactly.once.source.support": "enabled", "offset.flush.interval.ms": "200",
		"key.converter": "JsonConverter", "value.converter": "JsonConverter",
		"offset.storage.partitions": "1", "status.storage.partitions": "1",
	}
	node := nodes.Worker{
		Command:  nodes.WorkerCommand(*moldau),
		Dir:      *dir,
		Brokers:  brokerAddress(),
		Group:    group,
		URL:      url,
		Settings: with(common, more),
	}.Start(t)
	return &worker{Node: node, t: t, url: url}
}

func (w *worker) start() {
	check(w.t, w.Start())
	wait.For(w.t, "the worker", func() error { return w.request(w.t.Context(), "GET", "/health", nil, nil) })
}

// A refusal is a response that blames the request.
type refusal struct{ message string }

func (r *refusal) Error() string { return r.message }

func (w *worker) request(ctx context.Context, method, path string, body, result any) error {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body) // the tests' bodies are strings
	}
	req, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusBadRequest:
		return &refusal{message: string(text)}
	case resp.StatusCode/100 != 2:
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	case result != nil:
		return json.Unmarshal(text, result)
	}
	return nil
}

func (w *worker) create(name string, config settings) error {
	return w.request(w.t.Context(), "PUT", "/connectors/"+name+"/config", config, nil)
}

// command runs moldau connect with arguments. It returns the exit status and both outputs.
func (w *worker) command(args ...string) (status int, stdout, stderr string) {
	w.t.Helper()
	cmd := exec.CommandContext(w.t.Context(), *moldau, append(append([]string{"connect"}, args...), "--url", w.url)...)
	var out, messages bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &messages
	if err := cmd.Run(); !errors.As(err, new(*exec.ExitError)) {
		check(w.t, err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), messages.String()
}

func startPostgres(t *testing.T, settings ...string) *servers.Postgres {
	server, err := servers.StartPostgres(settings...)
	check(t, err)
	t.Cleanup(server.Close)
	return server
}

// A database has one connection.
type database struct {
	server *servers.Postgres
	t      *testing.T
	name   string
	conn   *pgx.Conn
}

func newDatabase(t *testing.T, server *servers.Postgres) *database {
	name := server.NewDatabase(t)
	return &database{server: server, t: t, name: name, conn: server.Connect(t, name)}
}

// try returns the first value of each row of the last statement's result.
func (d *database) try(sql string) (values []string, _ error) {
	results, err := d.conn.PgConn().Exec(d.t.Context(), sql).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, err
	}
	for _, row := range results[len(results)-1].Rows {
		values = append(values, string(row[0]))
	}
	return values, nil
}

func (d *database) run(sql string) []string {
	d.t.Helper()
	values, err := d.try(sql)
	if err != nil {
		d.t.Fatalf("%.500s: %v", sql, err)
	}
	return values
}

// capture returns the config of a source whose topics, slot and publication are named after prefix.
func (d *database) capture(prefix string) settings {
	return settings{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "topic.prefix": prefix, "slot.name": prefix,
		"database.hostname": "127.0.0.1", "database.port": strconv.Itoa(d.server.Port), "database.dbname": d.name,
		"database.user": servers.PostgresUser, "database.password": servers.PostgresPassword,
		"skipped.operations": "none", "status.update.interval.ms": "200",
		"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1",
	}
}

// sink returns the config of a sink that copies the schema public from the topics with a prefix.
func (d *database) sink(prefix string) settings {
	return sinkTo(prefix, fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/%s", d.server.Port, d.name), servers.PostgresUser, servers.PostgresPassword)
}

func sinkTo(prefix, url, user, password string) settings {
	return settings{
		"connector.class": "moldau.SqlSinkConnector", "connection.url": url, "connection.user": user, "connection.password": password,
		"topics.regex": prefix + `\.public\..*`,
		"insert.mode":  "upsert", "pk.mode": "record_key", "delete.enabled": "true", "truncate.enabled": "true",
		"transforms": "table", "transforms.table.type": "RegexRouter", "transforms.table.regex": prefix + `\.public\.(.*)`, "transforms.table.replacement": "$1",
	}
}

var autoCreate = settings{"auto.create": "true", "auto.evolve": "true"}
