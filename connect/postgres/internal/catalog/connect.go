package catalog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const connectTimeout = 20 * time.Second

// A Server is where and how to log in.
type Server struct {
	Host                     string
	Port                     uint16
	Database, User, Password string
	// Connector is the name of the connector, by which the server lists the reader of a slot.
	Connector string
	// TLS lists the ways to connect, in the order in which they are tried. Nil is without TLS.
	TLS []*tls.Config
}

// config takes nothing from the worker's PG variables or password file. It fixes the text form of
// values, which package types parses, and lifts the timeouts that would end a long snapshot.
func (s Server) config() (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig("host=localhost sslmode=disable target_session_attrs=any")
	if err != nil {
		return nil, err
	}
	cfg.Host, cfg.Port, cfg.Database, cfg.User, cfg.Password = s.Host, s.Port, s.Database, s.User, s.Password
	cfg.ConnectTimeout, cfg.TLSConfig, cfg.Fallbacks = connectTimeout, s.TLS[0], nil
	for _, next := range s.TLS[1:] {
		cfg.Fallbacks = append(cfg.Fallbacks, &pgconn.FallbackConfig{Host: s.Host, Port: s.Port, TLSConfig: next})
	}
	cfg.RuntimeParams = map[string]string{
		"application_name": "moldau", "client_encoding": "UTF8", "standard_conforming_strings": "on",
		"DateStyle": "ISO", "TimeZone": "UTC", "IntervalStyle": "postgres", "bytea_output": "hex", "extra_float_digits": "3", "array_nulls": "on",
		"statement_timeout": "0", "idle_in_transaction_session_timeout": "0",
		"jit":          "off", // compiling a query of the catalog takes far longer than running it
		"row_security": "off", // a policy then fails a snapshot, instead of hiding rows from it
	}
	return cfg, nil
}

// A DB is a connection for SQL. It is not safe for concurrent use.
type DB struct{ *pgx.Conn }

// version returns the server's major version.
func (db DB) version() (major int) {
	_, _ = fmt.Sscanf(db.PgConn().ParameterStatus("server_version"), "%d", &major) // such as "18beta1" or "15.4 (Debian)"
	return major
}

// Connect opens a connection for SQL.
func (s Server) Connect(ctx context.Context) (DB, error) {
	cfg, err := s.config()
	if err != nil {
		return DB{}, err
	}
	conn, err := pgx.ConnectConfig(ctx, cfg)
	return DB{conn}, err
}

// ConnectReplication opens a connection for logical replication.
func (s Server) ConnectReplication(ctx context.Context) (*pgconn.PgConn, error) {
	cfg, err := s.config()
	if err != nil {
		return nil, err
	}
	cfg.RuntimeParams["replication"] = "database"
	cfg.RuntimeParams["application_name"] = s.readerName()
	return pgconn.ConnectConfig(ctx, &cfg.Config)
}

// readerPrefix starts the application_name of every replication connection.
const readerPrefix = "moldau "

// readerName returns an application_name that the server keeps as it is: at most 63 bytes of ASCII.
func (s Server) readerName() string {
	name := readerPrefix + url.PathEscape(s.Connector)
	if len(name) > 63 {
		return fmt.Sprintf("%.54s~%08x", name, crc32.ChecksumIEEE([]byte(s.Connector)))
	}
	return name
}

// Close closes a connection without waiting long for a server that does not respond.
func Close(conn interface{ Close(context.Context) error }) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx)
}

// Code returns the SQLSTATE of an error from the server, or "".
func Code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// Transient reports whether an error may pass by itself: a lost connection, a server that is
// starting, stopping or out of resources, a deadlock, or a slot that is still in use.
func Transient(err error) bool {
	if code := Code(err); code != "" {
		return code == "55006" || strings.Contains("08 40 53 57", code[:2])
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || pgconn.SafeToRetry(err)
}

// Quote returns a name, qualified if it has several parts, as SQL.
func Quote(parts ...string) string { return pgx.Identifier(parts).Sanitize() }

// Literal returns a string as SQL.
func Literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
