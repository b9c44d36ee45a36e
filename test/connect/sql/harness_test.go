//go:build manual

package sql

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/sqlsink"
	"github.com/moldau/moldau/test/connect/servers"
)

var (
	postgres *servers.Postgres
	mariaDB  *servers.MariaDB
	mySQL    *servers.MariaDB // nil without MYSQL_BIN
)

func TestMain(m *testing.M) {
	var err error
	if postgres, err = servers.StartPostgres("timezone=UTC", "array_nulls=off", "max_prepared_transactions=2"); err != nil {
		log.Panic(err)
	}
	defer postgres.Close()
	// The sink must not depend on the server's mode or zone.
	options := []string{"--sql-mode=", "--default-time-zone=+05:00", "--max-allowed-packet=4M"}
	if mariaDB, err = servers.StartMariaDB(options...); err != nil {
		log.Panic(err)
	}
	defer mariaDB.Close()
	if bin := os.Getenv("MYSQL_BIN"); bin != "" {
		if mySQL, err = servers.StartMySQL(bin, options...); err != nil {
			log.Panic(err)
		}
		defer mySQL.Close()
		serverNames = append(serverNames, "mysql")
	}
	m.Run()
}

type settings = map[string]string

// A target is an empty database on one of the servers.
type target struct {
	t                testing.TB
	postgres         bool
	name             string
	port             int
	mariaDB          *sql.DB // also of MySQL
	mySQL, cleartext bool

	clientOptions []kgo.Opt
	logged        strings.Builder // the warnings of its connectors
}

func newTarget(t testing.TB, server string) *target {
	if server == "postgres" {
		return &target{t: t, postgres: true, name: postgres.NewDatabase(t), port: postgres.Port}
	}
	m := mariaDB
	if server == "mysql" {
		m = mySQL
	}
	name := m.NewDatabase(t)
	return &target{t: t, name: name, port: m.Port, mariaDB: m.Connect(t, name), mySQL: m == mySQL}
}

var serverNames = []string{"postgres", "mariadb"}

func onAll(t *testing.T, test func(*testing.T, *target)) {
	t.Parallel()
	for _, server := range serverNames {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			test(t, newTarget(t, server))
		})
	}
}

func (d *target) pick(postgres, mariaDB string) string {
	if d.postgres {
		return postgres
	}
	return mariaDB
}

func (d *target) config(more settings) settings {
	config := settings{
		"connection.url":      fmt.Sprintf("jdbc:%s://127.0.0.1:%d/%s", d.pick("postgresql", "mariadb"), d.port, d.name),
		"connection.user":     d.pick(servers.PostgresUser, servers.MariaDBUser),
		"connection.password": d.pick(servers.PostgresPassword, servers.MariaDBPassword),
		"topics":              "t",
	}
	if d.cleartext {
		config["connection.sslmode"] = "disable"
	}
	maps.Copy(config, more)
	return config
}

// query returns each row with | between its values.
func (d *target) query(ctx context.Context, statement string) (lines []string, err error) {
	rows, err := d.cells(ctx, statement)
	for _, row := range rows {
		values := make([]string, len(row))
		for i, value := range row {
			if values[i] = string(value); value == nil {
				values[i] = "NULL"
			}
		}
		lines = append(lines, strings.Join(values, "|"))
	}
	return lines, err
}

func (d *target) cells(ctx context.Context, statement string) (all [][][]byte, err error) {
	if d.postgres {
		conn, err := pgconn.Connect(ctx, postgres.URL(d.name))
		if err != nil {
			return nil, err
		}
		defer conn.Close(ctx)
		result := conn.ExecParams(ctx, statement, nil, nil, nil, nil).Read()
		return result.Rows, result.Err
	}
	rows, err := d.mariaDB.QueryContext(ctx, statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for columns, _ := rows.Columns(); rows.Next(); {
		row, targets := make([][]byte, len(columns)), []any{}
		for i := range row {
			targets = append(targets, &row[i])
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}

func (d *target) run(statement string) []string {
	d.t.Helper()
	rows, err := d.query(d.t.Context(), statement)
	if err != nil {
		d.t.Fatalf("%s: %v", statement, err)
	}
	return rows
}

func (d *target) expect(statement string, want ...string) {
	d.t.Helper()
	if got := d.run(statement); !slices.Equal(got, want) {
		d.t.Errorf("%s:\n got %.300q\nwant %.300q", statement, got, want)
	}
}

func (d *target) connector(more settings) *connect.Connector {
	d.t.Helper()
	config, err := sqlsink.Sink.Settings.Parse(d.config(more))
	if err != nil {
		d.t.Fatal(err)
	}
	logger := slog.New(slog.NewTextHandler(&d.logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return &connect.Connector{Name: "test", Config: config, Logger: logger, OpenFile: os.OpenFile, ClientOptions: d.clientOptions}
}

// expectLogged takes parts, separated by "...", of the warnings since the last call.
func (d *target) expectLogged(parts string) {
	d.t.Helper()
	if !hasParts(d.logged.String(), parts) {
		d.t.Errorf("got warnings %q, want %q", d.logged.String(), parts)
	}
	d.logged.Reset()
}

var partition = connect.TopicPartition{Topic: "t"}

// A task is a sink that has one partition, and tolerates every rejection.
type task struct {
	connect.Resumer
	t         testing.TB
	partition connect.TopicPartition
	next      int64
	rejected  []string // OFFSET: CAUSE
}

func (d *target) open(more settings) *task {
	d.t.Helper()
	return d.openPartition(more, partition, connect.TopicInfo{Partitions: 1})
}

func (d *target) openPartition(more settings, partition connect.TopicPartition, topic connect.TopicInfo) *task {
	d.t.Helper()
	s, err := d.tryOpen(more, partition, topic)
	if err != nil {
		d.t.Fatal(err)
	}
	return s
}

func (d *target) tryOpen(more settings, partition connect.TopicPartition, topic connect.TopicInfo) (*task, error) {
	d.t.Helper()
	s := &task{t: d.t, partition: partition}
	sink, err := sqlsink.Sink.NewSink(d.t.Context(), &connect.SinkTask{
		Task: connect.Task{Connector: *d.connector(more), Count: 1}, Partitions: []connect.TopicPartition{partition},
		Topics: map[string]connect.TopicInfo{partition.Topic: topic},
		Reject: func(_ context.Context, r *connect.Record, cause error) error {
			s.rejected = append(s.rejected, fmt.Sprintf("%d: %v", r.Origin.Offset, cause))
			return nil
		},
	})
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { sink.Close() })
	s.Resumer = sink.(connect.Resumer)
	var offsets map[connect.TopicPartition]int64
	err = patiently(func() (err error) {
		offsets, err = s.Resume(d.t.Context())
		return err
	})
	s.next = offsets[partition]
	return s, err
}

// patiently repeats a call as a worker would, for a test whose timeout may be too short for the machine.
func patiently(call func() error) error {
	for {
		if err := call(); err == nil || !strings.Contains(err.Error(), "has not finished within") {
			return err
		}
	}
}

func (s *task) flush() {
	s.t.Helper()
	if err := s.Flush(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// try gives records the next offsets and puts them.
func (s *task) try(records ...connect.Record) error {
	for i := range records {
		if records[i].Origin = (connect.Origin{TopicPartition: s.partition, Offset: s.next + int64(i)}); records[i].Topic == "" {
			records[i].Topic = "t"
		}
	}
	err := s.Put(s.t.Context(), records)
	if err == nil {
		s.next += int64(len(records))
	}
	return err
}

func (s *task) put(records ...connect.Record) {
	s.t.Helper()
	if err := s.try(records...); err != nil {
		s.t.Fatal(err)
	}
}

// expectRejected takes, for each rejection since the last call, parts of it separated by "...".
func (s *task) expectRejected(want ...string) {
	s.t.Helper()
	if !slices.EqualFunc(s.rejected, want, hasParts) {
		s.t.Errorf("rejections:\n got %.400q\nwant %q", s.rejected, want)
	}
	s.rejected = nil
}

func hasParts(text, parts string) (found bool) {
	for part := range strings.SplitSeq(parts, "...") {
		if _, text, found = strings.Cut(text, part); !found {
			break
		}
	}
	return found
}

func expectError(t testing.TB, err error, parts string) {
	t.Helper()
	if err == nil || !hasParts(err.Error(), parts) {
		t.Fatalf("got error %v, want %q", err, parts)
	}
}

// plain returns a record as JsonConverter reads it without schemas. An empty text is null.
func plain(key, value string, args ...any) connect.Record {
	return connect.Record{Key: connect.Data{Value: decode(key)}, Value: connect.Data{Value: decode(fmt.Sprintf(value, args...))}}
}

func decode(text string) (v any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&v); err != nil && text != "" {
		panic(err)
	}
	return withNumbers(v)
}

func withNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
		f, _ := v.Float64()
		return f
	case []any:
		for i := range v {
			v[i] = withNumbers(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withNumbers(v[name])
		}
	}
	return v
}

var keyed = settings{"insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "id", "delete.enabled": "true"}

func with(base, more settings) settings {
	all := maps.Clone(base)
	maps.Copy(all, more)
	return all
}
