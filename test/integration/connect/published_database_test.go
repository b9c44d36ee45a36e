//go:build manual

package connect_test

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/testclient"
)

const birds = `CREATE TABLE birds (id int PRIMARY KEY, name text); INSERT INTO birds VALUES (1, '` + marker + `');`

// postgresLogin has the settings of change capture that differ only in hosts and credentials.
const postgresLogin = `
	connector.class=io.debezium.connector.postgresql.PostgresConnector
	database.hostname=127.0.0.1
	database.port=<PG_PORT>
	database.user=<PG_USER>
	database.password=<PG_PASSWORD>
	database.dbname=postgres
`

// A databaseRig also has a PostgreSQL server of its own, since most configs use the default slot.
type databaseRig struct {
	*rig
	conn *pgx.Conn // to the database postgres
}

func startWithPostgres(t *testing.T, statements string, settings ...string) *databaseRig {
	t.Parallel()
	server, err := servers.StartPostgres()
	testclient.Must(t, err)
	t.Cleanup(server.Close)
	r := &databaseRig{rig: newRig(t, settings...), conn: server.Connect(t, "postgres")}
	r.places["PG_PORT"], r.places["PG_USER"], r.places["PG_PASSWORD"] = fmt.Sprint(server.Port), servers.PostgresUser, servers.PostgresPassword
	r.exec(statements)
	return r
}

func (r *databaseRig) exec(statements string) {
	r.t.Helper()
	_, err := r.conn.Exec(r.t.Context(), statements)
	r.Must(err)
}

// awaitRow waits for the marker in a table of PostgreSQL.
func (r *databaseRig) awaitRow(table string) {
	r.t.Helper()
	r.await("a row in "+table, func() bool {
		var name string
		return r.conn.QueryRow(r.t.Context(), "SELECT name FROM "+table).Scan(&name) == nil && name == marker
	})
}

// startMariaDB starts a server that stands in for MySQL, with a database at <MYSQL>.
func (r *databaseRig) startMariaDB() *sql.DB {
	server, err := servers.StartMariaDB()
	r.Must(err)
	r.t.Cleanup(server.Close)
	name := server.NewDatabase(r.t)
	r.places["MYSQL"] = fmt.Sprintf("127.0.0.1:%d/%s", server.Port, name)
	r.places["MYSQL_USER"], r.places["MYSQL_PASSWORD"] = servers.MariaDBUser, servers.MariaDBPassword
	return server.Connect(r.t, name)
}

// awaitCopy waits for the marker in the table birds of MariaDB, deletes it at the source, and waits for that too.
func (r *databaseRig) awaitCopy(db *sql.DB) {
	r.t.Helper()
	has := func(want int) func() bool {
		return func() bool {
			var n int
			return db.QueryRow("SELECT count(*) FROM birds WHERE name = ?", marker).Scan(&n) == nil && n == want
		}
	}
	r.await("the row", has(1))
	r.exec("DELETE FROM birds")
	r.await("the delete", has(0))
}
