//go:build manual

package connect_test

import "testing"

// pollingLogin has the settings of the JDBC source that differ only in hosts and credentials.
const pollingLogin = `
	connector.class=io.confluent.connect.jdbc.JdbcSourceConnector
	connection.url=jdbc:postgresql://127.0.0.1:<PG_PORT>/postgres
	connection.user=<PG_USER>
	connection.password=<PG_PASSWORD>
`

// As in isa96/kafka-ksqldb-docker.
func TestPublishedMovesAWholeTable(t *testing.T) {
	r := startWithPostgres(t, birds)
	r.accepts(pollingLogin + `
		topic.prefix=jdbc_
		table.whitelist=birds
		mode=bulk
	`)
	r.awaitRecord("jdbc_birds", plainJSON)
}

// As in alvi31182/payment. The entry key is ksqlDB's.
func TestPublishedMovesRowsByTimestamp(t *testing.T) {
	r := startWithPostgres(t, birds+"SET timezone = UTC; ALTER TABLE birds ADD seen_at timestamp(3) NOT NULL DEFAULT now(); ALTER DATABASE postgres SET timezone = UTC")
	r.accepts(`
		connector.class=io.confluent.connect.jdbc.JdbcSourceConnector
		connection.url=jdbc:postgresql://127.0.0.1:<PG_PORT>/postgres?user=<PG_USER>&password=<PG_PASSWORD>
		mode=timestamp
		timestamp.column.name=seen_at
		topic.prefix=river_v1_
		table.whitelist=birds
		key=id
	`, "key")
	r.awaitRecord("river_v1_birds", marker)
}

// As in jimbopls/DF8-Suryo.
func TestPublishedMovesRowsWithFittedNumbers(t *testing.T) {
	r := startWithPostgres(t, birds+"ALTER TABLE birds ADD ring_id serial, ADD grams numeric(4,1) DEFAULT 38.5")
	r.accepts(pollingLogin+`
		topic.prefix=jdbc_
		table.whitelist=birds
		mode=incrementing
		numeric.mapping=best_fit
		incrementing.column.name=ring_id
		key=ring_id
	`, "key")
	r.awaitRecord("jdbc_birds", `"grams":38.5`)
}

// As in Wesley-Bos/kafka-pipeline-examples.
func TestPublishedMovesRowsOfATableInCapitals(t *testing.T) {
	r := startWithPostgres(t, birds+`ALTER TABLE birds ADD index serial; ALTER TABLE birds ALTER index DROP NOT NULL; ALTER TABLE birds RENAME TO "BIRDS"`)
	r.accepts(pollingLogin + `
		poll.interval.ms=5500
		mode=incrementing
		incrementing.column.name=index
		topic.prefix=P_
		table.whitelist=BIRDS
		validate.non.null=false
	`)
	r.awaitRecord("P_BIRDS", marker)
}

// As in sunayansaikia/kafka-usecases.
func TestPublishedMovesRowsOfAQualifiedTable(t *testing.T) {
	r := startWithMySQL(t)
	r.accepts(`
		connector.class=io.confluent.connect.jdbc.JdbcSourceConnector
		connection.url=jdbc:mysql://127.0.0.1:<MYSQL_PORT>/marsh?allowPublicKeyRetrieval=true&useSSL=false
		connection.user=<MYSQL_USER>
		connection.password=<MYSQL_PASSWORD>
		topic.prefix=mysql-20-
		mode=incrementing
		table.whitelist=marsh.birds
		incrementing.column.name=id
		validate.non.null=false
	`)
	r.awaitRowAndInsert("mysql-20-birds")
}
