//go:build manual

package postgres

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/test/connect/servers"
)

var shared *servers.Postgres

func TestMain(m *testing.M) {
	flag.Parse()
	var err error
	// Each test leaves its slots behind.
	if shared, err = servers.StartPostgres("max_replication_slots=200"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer shared.Close()
	m.Run()
}

// database is the database of one test.
type database struct {
	t      *testing.T
	server *servers.Postgres
	name   string
	conn   *pgx.Conn
}

func newDatabase(t *testing.T, server *servers.Postgres, setup string) *database {
	d := &database{t: t, server: server, name: server.NewDatabase(t)}
	d.conn = server.Connect(t, d.name)
	d.exec(setup)
	return d
}

func (d *database) exec(sql string) {
	d.t.Helper()
	if _, err := d.conn.Exec(d.t.Context(), sql); err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
}

// text returns the single value that a query selects.
func (d *database) text(query string) (value string) {
	d.t.Helper()
	if err := d.conn.QueryRow(d.t.Context(), "SELECT coalesce(("+query+")::text, '')").Scan(&value); err != nil {
		d.t.Fatalf("%s: %v", query, err)
	}
	return value
}

// config returns a connector's config, with further names and values.
func (d *database) config(more ...string) map[string]string {
	cfg := map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": "p", "slot.name": d.name,
		"database.hostname": "127.0.0.1", "database.port": strconv.Itoa(d.server.Port), "database.dbname": d.name,
		"database.user": servers.PostgresUser, "database.password": servers.PostgresPassword,
	}
	for i := 0; i < len(more); i += 2 {
		cfg[more[i]] = more[i+1]
	}
	return cfg
}

// version returns the major version of the shared server.
func version(t *testing.T) (major int) {
	if err := shared.Connect(t, "postgres").QueryRow(t.Context(), "SELECT current_setting('server_version_num')::int / 10000").Scan(&major); err != nil {
		t.Fatal(err)
	}
	return major
}

func needVersion(t *testing.T, major int, feature string) {
	if version(t) < major {
		t.Skipf("PostgreSQL has %s from version %d on", feature, major)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
