package servers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
)

// The superuser of every MariaDB and MySQL server.
const (
	MariaDBUser     = "admin"
	MariaDBPassword = "test-secret"
)

// MariaDB is a MariaDB or MySQL server on 127.0.0.1. Tests share one, with a database each.
type MariaDB struct {
	Port int

	mysqlBin  string // the directory of MySQL's programs; empty for MariaDB
	dir       string
	options   []string
	server    *exec.Cmd
	exited    chan struct{}
	databases atomic.Int32
}

// StartMariaDB creates and starts a server that writes its log at each commit without fsync.
// Options of mariadbd take precedence.
func StartMariaDB(options ...string) (*MariaDB, error) {
	return start(&MariaDB{options: options})
}

// StartMySQL is StartMariaDB for the MySQL whose programs are in a directory.
func StartMySQL(bin string, options ...string) (*MariaDB, error) {
	return start(&MariaDB{mysqlBin: bin, options: append([]string{"--mysqlx=OFF", "--skip-log-bin", "--performance-schema=OFF"}, options...)})
}

func start(m *MariaDB) (_ *MariaDB, err error) {
	if m.Port, err = freePort(); err != nil {
		return nil, err
	}
	if m.dir, err = os.MkdirTemp("", "moldau-mariadb-"); err != nil {
		return nil, err
	}
	if err = m.initialize(); err == nil {
		err = m.Start()
	}
	if err != nil {
		m.Close()
		return nil, fmt.Errorf("starting MariaDB or MySQL: %w", err)
	}
	return m, nil
}

func (m *MariaDB) command(program string, args ...string) (*exec.Cmd, error) {
	logSize := "--innodb-log-file-size=16M"
	if m.mysqlBin != "" {
		program, logSize = filepath.Join(m.mysqlBin, "mysqld"), "--innodb-redo-log-capacity=16M"
	} else if _, err := os.Stat("/usr/sbin/" + program); err == nil {
		program = "/usr/sbin/" + program
	}
	cmd := exec.Command(program, append([]string{"--no-defaults", "--datadir=" + filepath.Join(m.dir, "data"),
		"--skip-name-resolve", logSize, "--innodb-flush-log-at-trx-commit=2"}, args...)...)
	cmd.Dir = m.dir
	cmd.Env = append(os.Environ(), "TMPDIR="+m.dir) // a server that starts deletes the temporary tables there
	return cmd, runAs(cmd, "nobody", m.dir)
}

func (m *MariaDB) initialize() error {
	account := fmt.Sprintf("SET sql_log_bin = 0;\nCREATE USER IF NOT EXISTS %[1]s@'127.0.0.1' IDENTIFIED BY '%[2]s';\nGRANT ALL ON *.* TO %[1]s@'127.0.0.1' WITH GRANT OPTION;\n",
		MariaDBUser, MariaDBPassword)
	if err := os.WriteFile(filepath.Join(m.dir, "init.sql"), []byte(account), 0o644); err != nil {
		return err
	}
	options := []string{"--skip-test-db"}
	if m.mysqlBin != "" {
		options = []string{"--initialize-insecure"}
	}
	for _, option := range m.options {
		if strings.HasPrefix(option, "--lower-case-table-names") { // MySQL cannot change it later
			options = append(options, option)
		}
	}
	cmd, err := m.command("mariadb-install-db", options...)
	if err != nil {
		return err
	}
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s (test/connect/servers has scripts that install it): %w\n%s", cmd.Path, err, output)
	}
	return nil
}

// Start starts the server again after Crash, on the same port, and waits until it accepts logins.
func (m *MariaDB) Start() error { return m.StartWith() }

// StartWith is Start with further options, which last until the next Crash.
func (m *MariaDB) StartWith(options ...string) error {
	log := filepath.Join(m.dir, "log.err")
	cmd, err := m.command("mariadbd", append([]string{"--bind-address=127.0.0.1", fmt.Sprint("--port=", m.Port), "--log-error=" + log,
		"--socket=" + filepath.Join(m.dir, "socket"), "--init-file=" + filepath.Join(m.dir, "init.sql")}, slices.Concat(m.options, options)...)...)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	exited := make(chan struct{})
	m.server, m.exited = cmd, exited
	go func() { _ = cmd.Wait(); close(exited) }()
	if err := m.awaitLogin(); err != nil {
		return fmt.Errorf("%w\n%s", err, m.Log())
	}
	return nil
}

func (m *MariaDB) awaitLogin() error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	db, err := m.open("")
	if err != nil {
		return err
	}
	defer db.Close()
	for {
		if err = db.PingContext(ctx); err == nil {
			return nil
		}
		select {
		case <-m.exited:
			return errors.New("the server exited")
		case <-ctx.Done():
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Log returns the server's error log.
func (m *MariaDB) Log() string {
	text, _ := os.ReadFile(filepath.Join(m.dir, "log.err"))
	return string(text)
}

// Crash kills the server, so that Start runs crash recovery.
func (m *MariaDB) Crash() {
	if m.server != nil {
		_ = m.server.Process.Kill()
		<-m.exited
		m.server = nil
	}
}

// Close stops the server and removes its data.
func (m *MariaDB) Close() {
	m.Crash()
	_ = os.RemoveAll(m.dir)
}

func (m *MariaDB) open(database string) (*sql.DB, error) {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd = "tcp", fmt.Sprint("127.0.0.1:", m.Port), MariaDBUser, MariaDBPassword
	cfg.DBName, cfg.Logger, cfg.Params = database, &mysql.NopLogger{}, map[string]string{"time_zone": "'+00:00'"}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(connector), nil
}

// Connect returns connections of the superuser in UTC, which are closed with the test.
func (m *MariaDB) Connect(t testing.TB, database string) *sql.DB {
	t.Helper()
	db, err := m.open(database)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// NewDatabase creates an empty database and returns its name.
func (m *MariaDB) NewDatabase(t testing.TB) string {
	t.Helper()
	name := fmt.Sprint("db", m.databases.Add(1))
	db := m.Connect(t, "")
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "CREATE DATABASE "+name+" CHARACTER SET utf8mb4"); err != nil {
		t.Fatal(err)
	}
	return name
}
