//go:build manual && linux

package replica

import (
	"flag"
	"fmt"
	"testing"

	"github.com/moldau/moldau/test/connect/servers"
)

var mysqlBin = flag.String("mysql", "", "the `directory` with MySQL's programs")

func TestCostOnMySQL(t *testing.T) {
	server, err := servers.StartMySQL(*mysqlBin, servers.MySQLBinlog...)
	check(t, err)
	t.Cleanup(server.Close)
	database := server.NewDatabase(t)
	db := server.Connect(t, database)
	run := func(sql string) {
		_, err := db.ExecContext(t.Context(), sql)
		check(t, err)
	}
	const inTens = "CREATE PROCEDURE %s(n INT, last INT) WHILE n <= last DO %s; SET n = n + 10; END WHILE"
	run(fmt.Sprintf(inTens, "inserts", `INSERT INTO orders SELECT n + i, CONCAT('customer-', n + i), (n + i) / 100, i % 2, NOW(6)
		FROM JSON_TABLE('[0, 1, 2, 3, 4, 5, 6, 7, 8, 9]', '$[*]' COLUMNS (i INT PATH '$')) ten`))
	run(fmt.Sprintf(inTens, "updates", update))
	compareCosts(t, workload{
		connector: "mysql",
		table:     database + ".orders",
		run:       run,
		capture:   func(prefix string) settings { return captureMySQL(server, prefix) },
		fill: []string{
			"DROP TABLE IF EXISTS orders",
			"CREATE TABLE orders (id BIGINT PRIMARY KEY, customer TEXT, amount DECIMAL(12,2), paid BOOLEAN, created TIMESTAMP(6))",
			fmt.Sprintf("CALL inserts(%d, -1)", -*rows),
		},
		inserts: fmt.Sprintf("CALL inserts(1, %d)", *rows),
		updates: fmt.Sprintf("CALL updates(1, %d)", *rows),
	})
}

// captureMySQL has both connectors use TLS, and write the same records.
func captureMySQL(server *servers.MariaDB, prefix string) settings {
	return settings{
		"connector.class": "io.debezium.connector.mysql.MySqlConnector", "topic.prefix": prefix, "database.server.id": "100",
		"database.hostname": "127.0.0.1", "database.port": fmt.Sprint(server.Port), "database.ssl.mode": "required",
		"database.user": servers.MariaDBUser, "database.password": servers.MariaDBPassword,
		"schema.history.internal": "io.debezium.relational.history.MemorySchemaHistory",
		"include.schema.changes":  "false", "extended.headers.enabled": "false",
		"topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1",
	}
}
