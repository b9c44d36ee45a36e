//go:build manual

package connect_test

import (
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/harness/testclient"
)

// As in AFConsultant/kafka-labs-admin.
func TestPublishedMovesJSONToANewTable(t *testing.T) {
	r := startWithPostgres(t, "")
	r.produceRows(jsonClass, "birds_json", 1)
	r.accepts(`
		connector.class=io.confluent.connect.jdbc.JdbcSinkConnector
		connection.url=jdbc:postgresql://127.0.0.1:<PG_PORT>/postgres
		connection.user=<PG_USER>
		connection.password=<PG_PASSWORD>
		auto.create=true
		topics=birds_json
		value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=true
		key.converter=org.apache.kafka.connect.json.JsonConverter
		key.converter.schemas.enable=true
	`)
	r.awaitRow("birds_json")
}

// As in blizrat/BusDispatch.
func TestPublishedMovesAvroWithAllFieldsAsTheKey(t *testing.T) {
	r := startWithPostgres(t, "")
	r.produce("birds_avro", 1, []byte("1"), r.row(avroClass, "birds_avro", connect.PartValue))
	r.accepts(`
		connector.class=io.confluent.connect.jdbc.JdbcSinkConnector
		connection.url=jdbc:postgresql://127.0.0.1:<PG_PORT>/postgres
		topics=birds_avro
		key.converter=org.apache.kafka.connect.storage.StringConverter
		value.converter=io.confluent.connect.avro.AvroConverter
		value.converter.schema.registry.url=<REGISTRY>
		connection.user=<PG_USER>
		connection.password=<PG_PASSWORD>
		auto.create=true
		auto.evolve=true
		insert.mode=insert
		pk.mode=record_value
	`)
	r.awaitRow("birds_avro")
}

// As in lodamar/docker-kafka. Without a database in the URL, it is the one named after the user.
func TestPublishedMovesAvroToTheUsersDatabase(t *testing.T) {
	r := startWithPostgres(t, "")
	r.produceRows(avroClass, "BirdsWithCount", 1)
	r.accepts(`
		connector.class=io.confluent.connect.jdbc.JdbcSinkConnector
		connection.user=<PG_USER>
		connection.password=<PG_PASSWORD>
		key.converter=io.confluent.connect.avro.AvroConverter
		key.converter.schema.registry.url=<REGISTRY>
		value.converter=io.confluent.connect.avro.AvroConverter
		value.converter.schema.registry.url=<REGISTRY>
		connection.url=jdbc:postgresql://127.0.0.1:<PG_PORT>/
		topics=BirdsWithCount
		auto.create=true
	`)
	r.awaitRow(`"BirdsWithCount"`)
}

// As in harjis/graphs-folders-microservice.
func TestPublishedMovesUpsertsToAnExistingTable(t *testing.T) {
	r := startWithPostgres(t, "CREATE TABLE t_birds (id int PRIMARY KEY)")
	r.produceRows(jsonClass, "t_birds", 2)
	r.accepts(`
		connector.class=io.confluent.connect.jdbc.JdbcSinkConnector
		topics=t_birds
		connection.url=jdbc:postgresql://127.0.0.1:<PG_PORT>/postgres
		connection.user=<PG_USER>
		connection.password=<PG_PASSWORD>
		dialect.name=PostgreSqlDatabaseDialect
		insert.mode=upsert
		delete.enabled=true
		pk.mode=record_key
		pk.fields=id
		auto.create=false
		auto.evolve=true
	`)
	r.awaitRow("t_birds")
}

func TestPublishedMovesEventsToMySQLWithDebeziumsSink(t *testing.T) {
	r := startWithPostgres(t, birds)
	db := r.startMariaDB()
	r.accepts(postgresLogin + "topic.prefix=river")
	r.accepts(`
		connector.class=io.debezium.connector.jdbc.JdbcSinkConnector
		tasks.max=1
		topics=river.public.birds
		connection.url=jdbc:mysql://<MYSQL>?useSSL=false&allowPublicKeyRetrieval=true
		connection.username=<MYSQL_USER>
		connection.password=<MYSQL_PASSWORD>
		database.type=mysql
		insert.mode=upsert
		delete.enabled=true
		primary.key.mode=record_key
		primary.key.fields=id
		schema.evolution=basic
		table.name.format=birds
	`, "database.type")
	r.awaitCopy(db)
}

// The published config has no primary.key.mode, without which Debezium's sink cannot upsert either.
func TestPublishedRefusesUpsertsWithoutAKey(t *testing.T) {
	startWithPostgres(t, "").refuses(`
		connector.class=io.debezium.connector.jdbc.JdbcSinkConnector
		topics.regex=river-cdc\.public\.(birds|boats|locks)
		connection.url=jdbc:postgresql://127.0.0.1:<PG_PORT>/postgres
		table.name.format=copy_${source.table}
		auto.create=true
		insert.mode=upsert
	`, "upserts and updates need a key")
}

func TestPublishedMovesEventsWithAvroKeysToAnExistingMySQLTable(t *testing.T) {
	r := startWithPostgres(t, birds)
	db := r.startMariaDB()
	_, err := db.Exec("CREATE TABLE birds (id int PRIMARY KEY, name varchar(100))")
	testclient.Must(t, err)
	r.accepts(postgresLogin + "topic.prefix=river\nkey.converter=AvroConverter\nkey.converter.schema.registry.url=<REGISTRY>")
	r.accepts(`
		connector.class=io.debezium.connector.jdbc.JdbcSinkConnector
		key.converter=io.confluent.connect.avro.AvroConverter
		key.converter.schema.registry.url=<REGISTRY>
		tasks.max=1
		connection.url=jdbc:mysql://<MYSQL>
		connection.username=<MYSQL_USER>
		connection.password=<MYSQL_PASSWORD>
		hibernate.dialect=org.hibernate.dialect.MySQL8Dialect
		insert.mode=upsert
		delete.enabled=true
		auto.create=true
		primary.key.mode=record_key
		schema.evolution=none
		database.time_zone=UTC
		topics=river.public.birds
		table.name.format=birds
	`)
	r.awaitCopy(db)
}
