//go:build upgrade && linux

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/moldau/moldau/test/connect/servers"
)

// A source is a connector that reads the table lines_in of a database. Each round inserts a row while
// no worker runs, and only the stored offsets keep the earlier rows from being read again.
type source struct {
	config map[string]string
	topic  string
	exec   func(ctx context.Context, statement string) error
}

const linesTable = "CREATE TABLE lines_in (id integer PRIMARY KEY, line varchar(20), written timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6))"

// databaseSources returns the sources of release 0.3.0, by name. The short form has none.
func databaseSources(t *testing.T) map[string]source {
	if testing.Short() {
		return nil
	}
	postgres := startPostgres(t)
	sources := map[string]source{
		"mysql-capture":    mysqlCapture(t),
		"postgres-capture": postgresCapture(t, postgres),
		"sql-source":       sqlSource(t, postgres),
	}
	for _, s := range sources {
		must(t, s.exec(t.Context(), linesTable))
		maps.Copy(s.config, map[string]string{
			"exactly.once.support":           "required",
			"value.converter":                "org.apache.kafka.connect.json.JsonConverter",
			"value.converter.schemas.enable": "false",
		})
	}
	return sources
}

func mysqlCapture(t *testing.T) source {
	server, err := servers.StartMariaDB(servers.MariaDBBinlog...)
	must(t, err)
	t.Cleanup(server.Close)
	database := server.NewDatabase(t)
	db := server.Connect(t, database)
	return source{
		config: map[string]string{
			"connector.class":    "io.debezium.connector.mariadb.MariaDbConnector",
			"database.hostname":  "127.0.0.1",
			"database.port":      fmt.Sprint(server.Port),
			"database.user":      servers.MariaDBUser,
			"database.password":  servers.MariaDBPassword,
			"topic.prefix":       "mysql",
			"table.include.list": database + ".lines_in",
		},
		topic: "mysql." + database + ".lines_in",
		exec: func(ctx context.Context, statement string) error {
			_, err := db.ExecContext(ctx, statement)
			return err
		},
	}
}

func postgresCapture(t *testing.T, server *servers.Postgres) source {
	database := server.NewDatabase(t)
	return source{
		config: map[string]string{
			"connector.class":   "io.debezium.connector.postgresql.PostgresConnector",
			"database.hostname": "127.0.0.1",
			"database.port":     fmt.Sprint(server.Port),
			"database.user":     servers.PostgresUser,
			"database.password": servers.PostgresPassword,
			"database.dbname":   database,
			"topic.prefix":      "postgres",
		},
		topic: "postgres.public.lines_in",
		exec:  postgresExec(t, server, database),
	}
}

func sqlSource(t *testing.T, server *servers.Postgres) source {
	database := server.NewDatabase(t)
	return source{
		config: map[string]string{
			"connector.class":          "io.confluent.connect.jdbc.JdbcSourceConnector",
			"connection.url":           fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/%s", server.Port, database),
			"connection.user":          servers.PostgresUser,
			"connection.password":      servers.PostgresPassword,
			"table.whitelist":          "lines_in",
			"topic.prefix":             "polled-",
			"mode":                     "timestamp+incrementing",
			"timestamp.column.name":    "written",
			"incrementing.column.name": "id",
			"poll.interval.ms":         "100",
		},
		topic: "polled-lines_in",
		exec:  postgresExec(t, server, database),
	}
}

func postgresExec(t *testing.T, server *servers.Postgres, database string) func(context.Context, string) error {
	conn := server.Connect(t, database)
	return func(ctx context.Context, statement string) error {
		_, err := conn.Exec(ctx, statement)
		return err
	}
}

func (s source) insert(r *round) {
	must(r.t, s.exec(r.ctx, fmt.Sprintf("INSERT INTO lines_in (id, line) VALUES (%d, '%s')", r.number, named("line", r.number))))
}

// check returns an error unless the topic has the rows of all rounds up to r, once and in order.
func (s source) check(ctx context.Context, r *round) error {
	records, err := r.readCommitted(ctx, s.topic)
	var got []string
	for _, record := range records {
		var value struct { // a polled row, or a change event
			Line  string
			After struct{ Line string }
		}
		err = errors.Join(err, json.Unmarshal(record.Value, &value))
		got = append(got, value.Line+value.After.Line)
	}
	return errors.Join(err, same(s.topic, got, upTo(r.number, "line")))
}
