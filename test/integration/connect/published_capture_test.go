//go:build manual

package connect_test

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

// As in git-raka/docker_kafka_neo4j.
func TestPublishedMovesPlainEventsWithASnapshotAtEachStart(t *testing.T) {
	r := startWithPostgres(t, birds)
	r.accepts(postgresLogin + `
		tasks.max=1
		plugin.name=pgoutput
		database.server.name=river
		key.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter=org.apache.kafka.connect.json.JsonConverter
		key.converter.schemas.enable=false
		value.converter.schemas.enable=false
		snapshot.mode=always
	`)
	r.awaitRecord("river.public.birds", `"after":`+plainJSON)
}

// As in risingwavelabs/risingwave.
func TestPublishedMovesEventsUnderAServerName(t *testing.T) {
	r := startWithPostgres(t, birds)
	r.accepts(postgresLogin + `
		plugin.name=pgoutput
		database.server.name=river
		key.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter=org.apache.kafka.connect.json.JsonConverter
	`)
	r.awaitRecord("river.public.birds", `"after":`+plainJSON)
}

// As in FlinkFood/FlinkFood, which defines a transform and does not list it.
func TestPublishedMovesEventsOfAWhitelistedSchema(t *testing.T) {
	r := startWithPostgres(t, birds)
	r.accepts(postgresLogin+`
		database.server.name=river
		schema.whitelist=public
		transforms.unwrap.type=io.debezium.transforms.ExtractNewRecordState
		key.converter=org.apache.kafka.connect.json.JsonConverter
		key.converter.schemas.enable=false
		value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=false
		schemas.enable=false
	`, "transforms.unwrap.type", "schemas.enable")
	r.awaitRecord("river.public.birds", `"after":`+plainJSON)
}

// As in kadekchrisna/kafka-playground.
func TestPublishedMovesEventsAndHeartbeats(t *testing.T) {
	r := startWithPostgres(t, birds)
	r.accepts(postgresLogin + `
		database.server.name=old
		plugin.name=pgoutput
		topic.prefix=river-db
		table.include.list=public.(.*)
		value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=true
		key.converter=org.apache.kafka.connect.json.JsonConverter
		key.converter.schemas.enable=true
		heartbeat.interval.ms=50
	`)
	r.awaitRecord("river-db.public.birds", marker)
	r.awaitRecord("__debezium-heartbeat.river-db", "ts_ms")
}

// As in nulogy/terragrunt-modules.
func TestPublishedRefusesConfluentsOwnTransforms(t *testing.T) {
	r := startWithPostgres(t, "CREATE TABLE messages (id int PRIMARY KEY, destination text, boat text); CREATE TABLE beats (at timestamptz PRIMARY KEY)")
	r.refuses(postgresLogin+`
		bootstrap.servers=<BROKER>
		acks=all
		database.server.name=river
		heartbeat.action.query=INSERT INTO beats VALUES (now())
		heartbeat.interval.ms=30000
		behavior.on.null.values=delete
		errors.log.enable=true
		errors.log.include.messages=true
		plugin.name=pgoutput
		publication.name=river
		slot.name=river
		slot.drop.on.stop=false
		snapshot.mode=never
		table.whitelist=public.messages
		transforms=addressed,unwrap,route,key,trim
		transforms.addressed.type=io.confluent.connect.transforms.Filter$Value
		transforms.addressed.filter.condition=$.after.destination
		transforms.addressed.filter.type=include
		transforms.addressed.missing.or.null.behavior=exclude
		transforms.unwrap.type=io.debezium.transforms.ExtractNewRecordState
		transforms.unwrap.drop.tombstones=true
		transforms.route.type=io.confluent.connect.transforms.ExtractTopic$Value
		transforms.route.field=destination
		transforms.key.type=org.apache.kafka.connect.transforms.ValueToKey
		transforms.key.fields=boat
		transforms.trim.type=org.apache.kafka.connect.transforms.ReplaceField$Value
		transforms.trim.blacklist=destination,boat
		key.converter=org.apache.kafka.connect.json.JsonConverter
		key.converter.schemas.enable=false
		value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=false
	`, "io.confluent.connect.transforms.Filter$Value")
}

// As in snigdhasjg/kafka-events-demo.
func TestPublishedMovesFlatAvroRowsToCompactedTopics(t *testing.T) {
	r := startWithPostgres(t, birds)
	r.accepts(postgresLogin+`
		tasks.max=1
		plugin.name=wal2json
		slot.name=wal2json_river
		database.server.id=7
		database.server.name=river
		schema.include.list=public
		snapshot.mode=always
		internal.key.converter=org.apache.kafka.connect.json.JsonConverter
		internal.key.converter.schemas.enable=false
		internal.value.converter=org.apache.kafka.connect.json.JsonConverter
		internal.value.converter.schemas.enable=false
		key.converter=io.confluent.connect.avro.AvroConverter
		key.converter.schemas.enable=true
		key.converter.enhanced.avro.schema.support=true
		key.converter.schema.registry.url=<REGISTRY>
		value.converter=io.confluent.connect.avro.AvroConverter
		value.converter.schemas.enable=true
		value.converter.enhanced.avro.schema.support=true
		value.converter.schema.registry.url=<REGISTRY>
		transforms=route,unwrap
		transforms.route.type=org.apache.kafka.connect.transforms.RegexRouter
		transforms.route.regex=([^.]+)\.([^.]+)\.([^.]+)
		transforms.route.replacement=$3
		transforms.unwrap.type=io.debezium.transforms.ExtractNewRecordState
		transforms.unwrap.drop.tombstones=false
		transforms.unwrap.delete.handling.mode=rewrite
		tombstones.on.delete=false
		topic.creation.default.cleanup.policy=compact
		topic.creation.default.replication.factor=-1
		topic.creation.default.partitions=1
	`, "internal.key.converter", "internal.key.converter.schemas.enable", "internal.value.converter", "internal.value.converter.schemas.enable")
	d, err := r.converter(avroClass, connect.PartValue).Decode(t.Context(), "birds", r.awaitRecord("birds", marker).Value)
	if want := "Struct{id=1,name=" + marker + ",__deleted=false}"; err != nil || d.String() != want {
		t.Errorf("got %s, %v; want %s", d, err, want)
	}
}

// As in DenysLiubchenko/mic-creator.
func TestPublishedMovesBinaryPayloadsOfAnOutbox(t *testing.T) {
	r := startWithPostgres(t, `CREATE SCHEMA ferry; CREATE TABLE ferry.outbox (id int PRIMARY KEY, target text, body bytea);
		INSERT INTO ferry.outbox VALUES (7, 'tickets', '\x00ff'::bytea || '`+marker+`'::bytea)`)
	r.accepts(postgresLogin + `
		tasks.max=1
		table.include.list=ferry.outbox
		transforms=outbox
		transforms.outbox.type=io.debezium.transforms.outbox.EventRouter
		transforms.outbox.route.by.field=target
		transforms.outbox.table.field.event.key=id
		transforms.outbox.table.field.event.payload=body
		key.converter=org.apache.kafka.connect.storage.StringConverter
		value.converter=io.debezium.converters.BinaryDataConverter
		value.converter.schemas.enable=false
		topic.prefix=river
	`)
	if got := r.awaitRecord("outbox.event.tickets", marker); string(got.Key) != "7" || string(got.Value) != "\x00\xff"+marker {
		t.Errorf("got %q: %q", got.Key, got.Value)
	}
}

// As in MetinSeylan/ksqldb-postgres-mongo-replication.
func TestPublishedMovesRowsAndRewrittenDeletes(t *testing.T) {
	r := startWithPostgres(t, birds+"CREATE TABLE boats (id int PRIMARY KEY); CREATE TABLE locks (id int PRIMARY KEY); CREATE TABLE wages AS SELECT 1 AS id; ALTER TABLE wages ADD PRIMARY KEY (id)")
	r.accepts(postgresLogin + `
		database.server.name=river
		table.whitelist=public.birds,public.boats,public.locks
		transforms=unwrap
		transforms.unwrap.type=io.debezium.transforms.ExtractNewRecordState
		transforms.unwrap.drop.tombstones=false
		transforms.unwrap.delete.handling.mode=rewrite
		snapshot.mode=always
	`)
	r.awaitRecord("river.public.birds", marker+`","__deleted":"false"`)
	r.exec("DELETE FROM birds")
	r.awaitRecord("river.public.birds", `"__deleted":"true"`)
	if _, topics := r.worker.try("GET", "/connectors/PostgresConnector/topics", nil); strings.Contains(topics, "wages") {
		t.Errorf("a table outside the whitelist was captured: %s", topics)
	}
}
