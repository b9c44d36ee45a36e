package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// The superuser of every PostgreSQL server. All logins need a password.
const (
	PostgresUser     = "postgres"
	PostgresPassword = "test-secret"
)

// Postgres is a PostgreSQL server on 127.0.0.1. Tests share one, with a database each.
type Postgres struct {
	Port int

	dir       string
	settings  []string
	server    *exec.Cmd
	exited    chan struct{}
	databases atomic.Int32
}

// StartPostgres creates and starts a server with wal_level=logical and without fsync. Settings of
// the form NAME=VALUE take precedence.
func StartPostgres(settings ...string) (_ *Postgres, err error) {
	p := &Postgres{settings: append([]string{"listen_addresses=127.0.0.1", "unix_socket_directories=", "wal_level=logical",
		"fsync=off", "shared_buffers=32MB", "max_replication_slots=40", "max_wal_senders=40", "max_connections=200"}, settings...)}
	if p.Port, err = freePort(); err != nil {
		return nil, err
	}
	if p.dir, err = os.MkdirTemp("", "moldau-postgres-"); err != nil {
		return nil, err
	}
	if err = p.initialize(); err == nil {
		err = p.Start()
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("starting PostgreSQL: %w", err)
	}
	return p, nil
}

func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port, nil
}

// PostgresProgram returns the path of one of PostgreSQL's programs, such as pgbench. They are
// in the directory PG_BIN if that is set, and otherwise those of Debian's newest package.
func PostgresProgram(name string) string {
	if dir := os.Getenv("PG_BIN"); dir != "" {
		return filepath.Join(dir, name)
	}
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		return found[len(found)-1]
	}
	return name
}

func (p *Postgres) command(name string, args ...string) (*exec.Cmd, error) {
	cmd := exec.Command(PostgresProgram(name), append([]string{"-D", "data"}, args...)...)
	cmd.Dir = p.dir
	return cmd, runAs(cmd, "postgres", p.dir)
}

func (p *Postgres) initialize() error {
	if err := os.WriteFile(filepath.Join(p.dir, "password"), []byte(PostgresPassword), 0o644); err != nil {
		return err
	}
	cmd, err := p.command("initdb", "-N", "-U", PostgresUser, "--pwfile=password", "-A", "scram-sha-256", "-E", "UTF8", "--locale=C")
	if err != nil {
		return err
	}
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb (test/connect/servers/install.sh postgres installs it): %w\n%s", err, output)
	}
	return nil
}

// Start starts the server again after Crash, on the same port, and waits until it accepts logins.
func (p *Postgres) Start() error {
	args := []string{"-p", strconv.Itoa(p.Port)}
	for _, setting := range p.settings {
		args = append(args, "-c", setting)
	}
	cmd, err := p.command("postgres", args...)
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(p.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	p.server, p.exited = cmd, exited
	go func() { _ = cmd.Wait(); close(exited) }()
	if err := p.awaitLogin(); err != nil {
		output, _ := os.ReadFile(log.Name())
		return fmt.Errorf("%w\n%s", err, output)
	}
	return nil
}

func (p *Postgres) awaitLogin() error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for {
		conn, err := pgx.Connect(ctx, p.URL("postgres"))
		if err == nil {
			return conn.Close(ctx)
		}
		select {
		case <-p.exited:
			return errors.New("the server exited")
		case <-ctx.Done():
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Crash stops all of the server's processes without a checkpoint, so that Start runs crash recovery.
func (p *Postgres) Crash() {
	if p.server != nil {
		_ = p.server.Process.Signal(syscall.SIGQUIT)
		<-p.exited
		p.server = nil
	}
}

// Close stops the server and removes its data.
func (p *Postgres) Close() {
	p.Crash()
	_ = os.RemoveAll(p.dir)
}

// URL returns the superuser's connection string for a database.
func (p *Postgres) URL(database string) string {
	return fmt.Sprintf("postgres://%s:%s@127.0.0.1:%d/%s?sslmode=disable", PostgresUser, PostgresPassword, p.Port, database)
}

// Connect returns a connection of the superuser, which is closed with the test.
func (p *Postgres) Connect(t testing.TB, database string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), p.URL(database))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// NewDatabase creates an empty database and returns its name.
func (p *Postgres) NewDatabase(t testing.TB) string {
	t.Helper()
	name := fmt.Sprint("db", p.databases.Add(1))
	conn := p.Connect(t, "postgres")
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), "CREATE DATABASE "+name+" TEMPLATE template0"); err != nil {
		t.Fatal(err)
	}
	return name
}
