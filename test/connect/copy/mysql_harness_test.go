//go:build manual && unix

package copy

import (
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/moldau/moldau/test/connect/servers"
)

// startMySQL starts a server of the product that -source names. logged gives it a binary log, and atEnd gets what stops it.
func startMySQL(t *testing.T, logged bool, atEnd func(func())) *servers.MariaDB {
	start, options := servers.StartMariaDB, servers.MariaDBBinlog
	if *sourceProduct == "mysql" {
		start = func(options ...string) (*servers.MariaDB, error) {
			return servers.StartMySQL(os.Getenv("MYSQL_BIN"), options...)
		}
		options = servers.MySQLBinlog
	}
	if !logged {
		options = nil
	}
	server, err := start(slices.Concat(options, list("--character-set-server=utf8mb4", "--innodb-buffer-pool-size=32M", "--innodb-flush-method=nosync"))...)
	check(t, err)
	atEnd(server.Close)
	return server
}

// A session is one connection to MySQL or MariaDB. It quotes names and strings as PostgreSQL does.
type session struct {
	server *servers.MariaDB
	t      *testing.T
	db     *sql.DB
}

func newSession(t *testing.T, server *servers.MariaDB) *session {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr = "tcp", fmt.Sprint("127.0.0.1:", server.Port)
	cfg.User, cfg.Passwd = servers.MariaDBUser, servers.MariaDBPassword
	cfg.MultiStatements, cfg.Logger = true, &mysql.NopLogger{}
	cfg.Params = settings{"time_zone": "'+00:00'", "sql_mode": "'ANSI_QUOTES,NO_BACKSLASH_ESCAPES,STRICT_ALL_TABLES'"}
	connector, err := mysql.NewConnector(cfg)
	check(t, err)
	s := &session{server: server, t: t, db: sql.OpenDB(connector)}
	s.db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = s.db.Close() })
	return s
}

func (s *session) run(statements string) {
	s.t.Helper()
	if _, err := s.db.Exec(statements); err != nil {
		s.t.Fatalf("%.2000s: %v", statements, err)
	}
}

// values returns the result of a query with one column.
func (s *session) values(query string) (all []string) {
	s.t.Helper()
	rows, err := s.db.Query(query)
	if err != nil {
		s.t.Fatalf("%.2000s: %v", query, err)
	}
	defer rows.Close()
	for rows.Next() {
		var value string
		check(s.t, rows.Scan(&value))
		all = append(all, value)
	}
	check(s.t, rows.Err())
	return all
}

// capture returns the config of a source of the databases public and logs, without the tables of online migrations.
func (s *session) capture(prefix string) settings {
	return settings{
		"connector.class":   s.server.Pick("io.debezium.connector.mysql.MySqlConnector", "io.debezium.connector.mariadb.MariaDbConnector"),
		"database.hostname": "127.0.0.1", "database.port": strconv.Itoa(s.server.Port),
		"database.user": servers.MariaDBUser, "database.password": servers.MariaDBPassword,
		"topic.prefix": prefix, "database.include.list": "public,logs", "table.exclude.list": `.*\._.*_(gho|del)`,
		"skipped.operations": "none", "status.update.interval.ms": "200", "bigint.unsigned.handling.mode": "precise",
		"topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1",
		"value.converter": "JsonConverter", "value.converter.replace.null.with.default": "false",
	}
}

// sink returns the config of a sink that copies the database public from the topics with a prefix.
func (s *session) sink(prefix, database string) settings {
	return sinkTo(prefix, fmt.Sprintf("jdbc:mysql://127.0.0.1:%d/%s", s.server.Port, database), servers.MariaDBUser, servers.MariaDBPassword)
}
