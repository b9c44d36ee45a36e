//go:build manual

package connect_test

import (
	"database/sql"
	"fmt"
	"os"
	"testing"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/testclient"
)

// mysqlLogin has the settings of change capture that differ only in hosts and credentials.
const mysqlLogin = `
	database.hostname=127.0.0.1
	database.port=<MYSQL_PORT>
	database.user=<MYSQL_USER>
	database.password=<MYSQL_PASSWORD>
`

// A mysqlRig also has a MySQL or MariaDB server with a binary log and the database marsh.
type mysqlRig struct {
	*rig
	db *sql.DB
}

func startWithMySQL(t *testing.T) *mysqlRig {
	t.Parallel()
	bin := os.Getenv("MYSQL_BIN")
	if bin == "" {
		t.Fatal("MYSQL_BIN is not set; use run.sh")
	}
	server, err := servers.StartMySQL(bin, servers.MySQLBinlog...)
	testclient.Must(t, err)
	return startWithServer(t, server)
}

func startWithMariaDB(t *testing.T) *mysqlRig {
	t.Parallel()
	server, err := servers.StartMariaDB(servers.MariaDBBinlog...)
	testclient.Must(t, err)
	return startWithServer(t, server)
}

func startWithServer(t *testing.T, server *servers.MariaDB) *mysqlRig {
	t.Cleanup(server.Close)
	r := &mysqlRig{rig: newRig(t), db: server.Connect(t, "")}
	r.places["MYSQL_PORT"], r.places["MYSQL_USER"], r.places["MYSQL_PASSWORD"] = fmt.Sprint(server.Port), servers.MariaDBUser, servers.MariaDBPassword
	r.exec("CREATE DATABASE marsh")
	for _, table := range []string{"birds", "frogs", "reeds"} {
		r.exec("CREATE TABLE marsh." + table + " (id int AUTO_INCREMENT PRIMARY KEY, name text)")
	}
	r.exec("INSERT INTO marsh.birds (name) VALUES ('" + marker + "')")
	return r
}

func (r *mysqlRig) exec(statement string) {
	r.t.Helper()
	_, err := r.db.ExecContext(r.t.Context(), statement)
	r.Must(err)
}

// awaitRowAndInsert waits for the row that birds had at the start, and then for a new one.
func (r *mysqlRig) awaitRowAndInsert(topic string) {
	r.t.Helper()
	r.awaitRecord(topic, plainJSON)
	r.exec("INSERT INTO marsh.birds (name) VALUES ('heron')")
	r.awaitRecord(topic, `{"id":2,"name":"heron"}`)
}

// As in joumenharzli/spring-rdbms-cdc-kafka-elasticsearch. It is warned that no topic of DDL is written.
func TestPublishedMovesBinlogEventsUnderAServerName(t *testing.T) {
	r := startWithMySQL(t)
	r.accepts(mysqlLogin+`
		connector.class=io.debezium.connector.mysql.MySqlConnector
		database.server.id=184054
		database.server.name=river
		database.history.kafka.bootstrap.servers=<BROKER>
		database.history.kafka.topic=dbhistory.river
		include.schema.changes=true
	`, "include.schema.changes")
	r.awaitRowAndInsert("river.marsh.birds")
}

// As in Manelon/streaming-demo, with the same warning.
func TestPublishedMovesBinlogEventsWithMicroseconds(t *testing.T) {
	r := startWithMySQL(t)
	r.accepts(mysqlLogin+`
		connector.class=io.debezium.connector.mysql.MySqlConnector
		database.server.id=42
		topic.prefix=river
		schema.history.internal.kafka.bootstrap.servers=<BROKER>
		schema.history.internal.kafka.topic=schemahistory.river
		time.precision.mode=adaptive_time_microseconds
		include.schema.changes=true
	`, "include.schema.changes")
	r.awaitRowAndInsert("river.marsh.birds")
}

// As in timeplus-io/demos.
func TestPublishedMovesRoutedBinlogEvents(t *testing.T) {
	r := startWithMySQL(t)
	r.accepts(mysqlLogin + `
		connector.class=io.debezium.connector.mysql.MySqlConnector
		database.server.id=12345
		topic.prefix=river.cdc.mysql.marsh
		database.include.list=marsh
		table.include.list=marsh.birds,marsh.frogs,marsh.reeds
		transforms=route
		transforms.route.type=org.apache.kafka.connect.transforms.RegexRouter
		transforms.route.regex=river.cdc.mysql.marsh.marsh.(.*)
		transforms.route.replacement=river.cdc.mysql.marsh.$1
		key.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter=org.apache.kafka.connect.json.JsonConverter
		key.converter.schemas.enable=false
		value.converter.schemas.enable=false
	`)
	r.awaitRowAndInsert("river.cdc.mysql.marsh.birds")
}

// As in a public script that registers "tia-mariadb-connector". Its server ID is also the server's default.
func TestPublishedMovesEventsOfMariaDBUnderMySQLsClass(t *testing.T) {
	r := startWithMariaDB(t)
	r.accepts(mysqlLogin + `
		connector.class=io.debezium.connector.mysql.MySqlConnector
		tasks.max=1
		topic.prefix=river_server
		database.server.id=1
		database.include.list=marsh
		schema.history.internal.kafka.bootstrap.servers=<BROKER>
		schema.history.internal.kafka.topic=schema-changes.marsh
	`)
	r.awaitRowAndInsert("river_server.marsh.birds")
}

// As in public notes with a "register-mariadb.json".
func TestPublishedMovesEventsOfMariaDB(t *testing.T) {
	r := startWithMariaDB(t)
	r.accepts(mysqlLogin + `
		connector.class=io.debezium.connector.mariadb.MariaDbConnector
		tasks.max=1
		database.server.id=6546416
		topic.prefix=river-
		database.include.list=marsh
		schema.history.internal.kafka.bootstrap.servers=<BROKER>
		schema.history.internal.kafka.topic=river-schema-changes
	`)
	r.awaitRowAndInsert("river-.marsh.birds")
}
