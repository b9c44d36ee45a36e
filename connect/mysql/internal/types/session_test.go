//go:build manual

package types

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/test/connect/servers"
)

// A session works on the table t of a server, and reads the log from its file.
type session struct {
	t        *testing.T
	conn     *sql.Conn
	server   *Server
	database string
	log      *os.File
}

func startSession(t *testing.T, mariaDB bool) session {
	start := func() (*servers.MariaDB, error) {
		return servers.StartMySQL(os.Getenv("MYSQL_BIN"), servers.MySQLBinlog...)
	}
	if mariaDB {
		start = func() (*servers.MariaDB, error) { return servers.StartMariaDB(servers.MariaDBBinlog...) }
	}
	server, err := start()
	check(t, err)
	t.Cleanup(server.Close)
	s := session{t: t, database: server.NewDatabase(t)}
	s.conn, err = server.Connect(t, s.database).Conn(t.Context())
	check(t, err)
	t.Cleanup(func() { _ = s.conn.Close() })
	s.server, err = ReadServer(t.Context(), s, mariaDB)
	check(t, err)
	s.query("SET sql_mode = ''")
	files := s.query("SHOW BINARY LOGS")
	s.log, err = os.Open(filepath.Join(s.text("@@datadir"), files[len(files)-1][0].Text))
	check(t, err)
	t.Cleanup(func() { _ = s.log.Close() })
	return s
}

func (s session) run(name string, test func(session)) {
	s.t.Run(name, func(t *testing.T) {
		s.t = t
		s.query("DROP TABLE IF EXISTS t")
		test(s)
	})
}

func (s session) query(query string, args ...any) (all []cdc.Row) {
	s.t.Helper()
	rows, err := s.conn.QueryContext(s.t.Context(), query, args...)
	if err != nil {
		s.t.Fatalf("%.300s: %v", query, err)
	}
	defer rows.Close()
	names, err := rows.Columns()
	check(s.t, err)
	for rows.Next() {
		row, targets := make(cdc.Row, len(names)), make([]any, len(names))
		for i := range targets {
			targets[i] = new(sql.RawBytes)
		}
		check(s.t, rows.Scan(targets...))
		for i, target := range targets {
			raw := *target.(*sql.RawBytes)
			if row[i].Text = string(raw); raw == nil {
				row[i].State = cdc.Null
			}
		}
		all = append(all, row)
	}
	check(s.t, rows.Err())
	return all
}

func (s session) text(expression string) string { return s.query("SELECT " + expression)[0][0].Text }

func (s session) Strings(_ context.Context, query string, args ...any) (all [][]string, _ error) {
	for _, row := range s.query(query, args...) {
		var texts []string
		for _, cell := range row {
			texts = append(texts, cell.Text)
		}
		all = append(all, texts)
	}
	return all, nil
}

func (s session) columns() []Column {
	columns, err := s.server.Columns(s.t.Context(), s, cdc.Name{Schema: s.database, Table: "t"})
	check(s.t, err)
	return columns
}

func (s session) rows(order string) []cdc.Row { return s.query(s.selectAll() + " ORDER BY " + order) }

func (s session) selectAll() string {
	var list []string
	for _, c := range s.columns() {
		list = append(list, c.Select())
	}
	return "SELECT " + strings.Join(list, ", ") + " FROM t"
}

// logged runs a statement, and returns what it adds to the log.
func (s session) logged(statement string) sample {
	const headerSize, tableHeaderSize, checksumSize = 19, 8, 4
	_, err := s.log.Seek(0, io.SeekEnd)
	check(s.t, err)
	s.query("SET sql_mode = 'ALLOW_INVALID_DATES'")
	s.query(statement)
	s.query("SET sql_mode = ''")
	data, err := io.ReadAll(s.log)
	check(s.t, err)
	result := sample{Name: statement, MariaDB: s.server.MariaDB}
	for len(data) > 0 {
		kind, size := replication.EventType(data[4]), littleEndian(data[9:13])
		r := &reader{rest: data[headerSize : size-checksumSize]}
		r.take(tableHeaderSize)
		if kind == replication.TABLE_MAP_EVENT {
			result.Table = r.rest
		} else if result.Table != nil && strings.Contains(kind.String(), "Rows") {
			result.addRows(kind, r)
		}
		data = data[size:]
	}
	return result
}

func (s *sample) addRows(kind replication.EventType, r *reader) {
	if !s.MariaDB {
		r.take(r.int(2) - 2)
	}
	present := r.bitmap(r.packed())
	if strings.Contains(kind.String(), "Update") {
		r.take(len(present))
	}
	s.Rows = append(s.Rows, r.rest...)
	s.Partial = kind == replication.PARTIAL_UPDATE_ROWS_EVENT
}

// expect compares the log's columns and rows with those of queries.
func (s session) expect(logged sample, want []cdc.Row) sample {
	s.t.Helper()
	current := s.columns()
	d, err := logged.decoder(s.t, s.server, s, current)
	check(s.t, err)
	if !reflect.DeepEqual(d.Columns(), current) {
		s.t.Errorf("the log has the columns\n%+v, and the catalog\n%+v", d.Columns(), current)
	}
	rows, err := logged.decode(d)
	logged.Want = printed(want)
	if len(rows) != len(want) {
		s.t.Fatalf("%.300s: the log has %d rows, %v; want %.300s", logged.Name, len(rows), err, fmt.Sprint(logged.Want))
	}
	for i, got := range printed(rows) {
		if got != logged.Want[i] {
			s.t.Fatalf("%.300s: the log has\n%.500s, and a query\n%.500s", logged.Name, got, logged.Want[i])
		}
	}
	return logged
}
