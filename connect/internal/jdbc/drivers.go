package jdbc

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
)

// ErrLogin marks credentials that the server does not accept.
var ErrLogin = errors.New("the login failed")

// PostgresConfig returns the config of a connection in UTF-8.
func (a *Address) PostgresConfig() (*pgconn.Config, error) {
	// The driver takes what is not given from the worker's environment and home directory. Those
	// credentials are not the connector's to use.
	cfg, err := pgconn.ParseConfig("host=localhost port=5432 user=none password=none sslmode=disable sslrootcert='' " +
		"sslnegotiation=postgres target_session_attrs=any")
	if err != nil {
		return nil, err
	}
	cfg.Host, cfg.Port, cfg.Database, cfg.User, cfg.Password = a.Host, a.Port, a.Database, a.User, a.Password
	if cfg.TLSConfig = a.TLSConfig(); a.Security == tlsconfig.Prefer {
		cfg.Fallbacks = []*pgconn.FallbackConfig{{Host: a.Host, Port: a.Port}}
	}
	cfg.RuntimeParams = map[string]string{"application_name": a.application, "client_encoding": "UTF8"}
	if a.SearchPath != "" {
		cfg.RuntimeParams["search_path"] = a.SearchPath
	}
	if a.options != "" {
		cfg.RuntimeParams["options"] = a.options
	}
	return cfg, nil
}

// MySQLConfig returns the config of a connection in UTF-8.
func (a *Address) MySQLConfig() (*mysql.Config, error) {
	// The driver's defaults stay: no local files, no cleartext passwords, one statement in a query,
	// and parameters that are sent apart from the statement.
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr = "tcp", net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port)))
	cfg.DBName, cfg.User, cfg.Passwd = a.Database, a.User, a.Password
	cfg.TLS, cfg.AllowFallbackToPlaintext = a.TLSConfig(), a.Security == tlsconfig.Prefer
	cfg.Logger = &mysql.NopLogger{}
	return cfg, cfg.Apply(mysql.Charset("utf8mb4", ""))
}

// postgresRetriable has the starts of SQLSTATEs: the connection, a deadlock, resources, a shutdown,
// I/O, a standby, and an abandoned transaction.
var postgresRetriable = []string{"08", "40", "53", "57", "58", "25006", "25P03"}

// PostgresError marks an error of the driver with [ErrLogin] or as retriable, if it is either.
func PostgresError(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case !ok || slices.ContainsFunc(postgresRetriable, func(start string) bool { return strings.HasPrefix(e.Code, start) }):
		return connect.Retriable(err)
	case strings.HasPrefix(e.Code, "28"):
		return fmt.Errorf("%w: %w", ErrLogin, e)
	}
	return err
}

// mysqlRetriable has errors whose SQLSTATE does not tell their class: disk full, too many connections,
// a node that is not ready, a full table, a failed commit, limits of the user, a lock that is held, a
// read-only server, an interrupted query, a killed or an idle connection.
var mysqlRetriable = []uint16{1021, 1040, 1047, 1114, 1180, 1203, 1226, 1205, 1290, 1836, 1317, 1927, 4031}

// MySQLError marks an error of the driver with [ErrLogin] or as retriable, if it is either.
func MySQLError(err error) error {
	e, ok := errors.AsType[*mysql.MySQLError](err)
	if !ok {
		return connect.Retriable(err)
	}
	switch class := string(e.SQLState[:2]); {
	case class == "28" || e.Number == 1044:
		return fmt.Errorf("%w: %w", ErrLogin, e)
	case class == "08" || class == "40" || slices.Contains(mysqlRetriable, e.Number):
		return connect.Retriable(err)
	}
	return err
}
