//go:build manual

package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/mysql"
	"github.com/moldau/moldau/test/connect/servers"
)

// A product is MySQL or MariaDB.
type product struct {
	name   string
	plugin connect.Plugin
	start  func(options ...string) (*servers.MariaDB, error)
	shared *servers.MariaDB // nil until a test needs it
}

var (
	mySQL = &product{name: "mysql", plugin: mysql.Source, start: func(options ...string) (*servers.MariaDB, error) {
		if os.Getenv("MYSQL_BIN") == "" {
			return nil, errors.New("MYSQL_BIN is not set; use run.sh")
		}
		return servers.StartMySQL(os.Getenv("MYSQL_BIN"), slices.Concat(servers.MySQLBinlog, options)...)
	}}
	mariaDB = &product{name: "mariadb", plugin: mysql.MariaDBSource, start: func(options ...string) (*servers.MariaDB, error) {
		return servers.StartMariaDB(slices.Concat(servers.MariaDBBinlog, options)...)
	}}
	products = []*product{mySQL, mariaDB}
)

func TestMain(m *testing.M) {
	m.Run()
	for _, p := range products {
		if p.shared != nil {
			p.shared.Close()
		}
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// onEach runs a test for both products at a time.
func onEach(t *testing.T, test func(*testing.T, *product)) {
	for _, p := range products {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			test(t, p)
		})
	}
}

// onBoth runs a test with a task for each product.
func onBoth(t *testing.T, setup string, test func(*task)) {
	onEach(t, func(t *testing.T, p *product) { test(p.database(t, setup).task()) })
}

func (p *product) server(t *testing.T) *servers.MariaDB {
	if p.shared == nil {
		server, err := p.start("--max-allowed-packet=64M")
		check(t, err)
		p.shared = server
	}
	return p.shared
}

// another starts a server that ends with the test.
func another(t *testing.T, start func() (*servers.MariaDB, error)) *servers.MariaDB {
	if testing.Short() {
		t.Skip("it starts another server")
	}
	server, err := start()
	check(t, err)
	t.Cleanup(server.Close)
	return server
}

// A database is a superuser's session in a test's database. A user of the same name has the grants that the manual lists.
type database struct {
	*servers.MariaDB
	t       *testing.T
	product *product
	name    string
	conn    *sql.Conn
}

func (p *product) database(t *testing.T, setup string) *database {
	return p.databaseOn(t, p.server(t), setup)
}

func (p *product) databaseOn(t *testing.T, server *servers.MariaDB, setup string) *database {
	d := (&database{t: t, product: p, name: server.NewDatabase(t)}).on(server)
	d.exec("CREATE USER $db IDENTIFIED BY 'secret'; GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO $db; GRANT SELECT, LOCK TABLES ON $db.* TO $db")
	d.exec(setup)
	return d
}

// on returns another session, on any server that has the database.
func (d *database) on(server *servers.MariaDB) *database {
	conn, err := server.Connect(d.t, d.name).Conn(d.t.Context())
	check(d.t, err)
	d.t.Cleanup(func() { _ = conn.Close() })
	return &database{MariaDB: server, t: d.t, product: d.product, name: d.name, conn: conn}
}

func (d *database) session() *database { return d.on(d.MariaDB) }

func (d *database) expand(text string) string { return strings.ReplaceAll(text, "$db", d.name) }

// exec runs statements, which a semicolon and white space separate. $db is the database's name.
func (d *database) exec(script string) {
	d.t.Helper()
	for _, text := range regexp.MustCompile(`;\s+`).Split(d.expand(script), -1) {
		if strings.TrimSpace(text) == "" {
			continue
		}
		if _, err := d.conn.ExecContext(context.Background(), text); err != nil {
			d.t.Fatalf("%.200s: %v", text, err)
		}
	}
}

// rows returns the result of a query as strings and nils.
func (d *database) rows(query string) (all [][]any) {
	d.t.Helper()
	rows, err := d.conn.QueryContext(context.Background(), d.expand(query))
	check(d.t, err)
	defer rows.Close()
	columns, err := rows.Columns()
	check(d.t, err)
	for rows.Next() {
		row := make([]any, len(columns))
		for i := range row {
			row[i] = new(sql.NullString)
		}
		check(d.t, rows.Scan(row...))
		for i := range row {
			row[i], _ = row[i].(*sql.NullString).Value()
		}
		all = append(all, row)
	}
	check(d.t, rows.Err())
	return all
}

func (d *database) text(expression string) string {
	return fmt.Sprint(d.rows("SELECT " + expression)[0][0])
}

func (d *database) executed() string {
	return d.text(d.Pick("@@global.gtid_executed", "@@global.gtid_binlog_pos"))
}

// setGlobal changes a setting of the server until the end of the test.
func (d *database) setGlobal(name, value string) {
	keeper := d.session()
	keeper.exec("SET @was = @@global." + name + "; SET GLOBAL " + name + " = " + value)
	d.t.Cleanup(func() { keeper.exec("SET GLOBAL " + name + " = @was") })
}

// numbers returns a derived table n, whose column i goes from 1 to count, at most a million.
func numbers(count int) string {
	return fmt.Sprintf("(WITH RECURSIVE d(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM d WHERE i < 1000) "+
		"SELECT (a.i - 1) * 1000 + b.i AS i FROM d a, d b WHERE a.i <= %d AND (a.i - 1) * 1000 + b.i <= %d ORDER BY 1 LIMIT %[2]d) n", count/1000+1, count)
}
