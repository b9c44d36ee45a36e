package connect_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// As in zaaleksey/github-metrics-kafka-project.
func TestPublishedMovesLinesFromAFile(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		testclient.Must(t, os.WriteFile(filepath.Join(r.places["DIR"], "birds.txt"), []byte(marker+"\n"), 0o600))
		r.accepts(`
		connector.class=FileStreamSource
		tasks.max=1
		file=<DIR>/birds.txt
		topic=river-birds
	`)
		r.awaitRecord("river-birds", marker)
	})
}

// As in zaaleksey/github-metrics-kafka-project.
func TestPublishedMovesFourTopicsToAFile(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		r.produceRows(jsonClass, "river-birds", 1)
		r.accepts(`
		connector.class=FileStreamSink
		tasks.max=1
		topics=river-levels,river-boats,river-birds,river-fish
		file=<DIR>/river.txt
	`)
		r.await("the line", func() bool {
			text, _ := os.ReadFile(filepath.Join(r.places["DIR"], "river.txt"))
			return strings.Contains(string(text), marker)
		})
	})
}

// As in confluentinc/kafka-tutorials.
func TestPublishedRefusesDatagenFromASchema(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		newRig(t).refuses(`
		connector.class=io.confluent.kafka.connect.datagen.DatagenConnector
		key.converter=org.apache.kafka.connect.storage.StringConverter
		kafka.topic=lock-passages
		schema.filename=<DIR>/passages.avsc
		schema.keyfield=boatid
		max.interval=1000
		iterations=10000000
		tasks.max=1
	`, "schema.filename: records cannot be generated from a schema")
	})
}

// As in hellmarbecker/druid-kafka-protobuf.
func TestPublishedMovesGeneratedClicksAsAvro(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		r.accepts(`
		connector.class=io.confluent.kafka.connect.datagen.DatagenConnector
		kafka.topic=clicks-avro
		quickstart=clickstream
		key.converter=org.apache.kafka.connect.storage.StringConverter
		value.converter=io.confluent.connect.avro.AvroConverter
		value.converter.schemas.enable=false
		value.converter.schema.registry.url=<REGISTRY>
		max.interval=1000
		iterations=10000000
		tasks.max=1
		transforms=Name
		transforms.Name.type=org.apache.kafka.connect.transforms.SetSchemaMetadata$Value
		transforms.Name.schema.name=clicks_avro
	`)
		d, err := r.converter(avroClass, connect.PartValue).Decode(t.Context(), "clicks-avro", r.awaitRecord("clicks-avro", "GET /").Value)
		if err != nil || d.Schema.Name != "clicks_avro" {
			t.Errorf("got the schema %v, %v", d.Schema, err)
		}
	})
}

func TestPublishedMovesAllTopicsOfAnotherCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		source := newCluster(t, embedded.Topic("birds", 1))
		r.places["SOURCE"] = source.Addrs()[0]
		source.Produce(recordsOf("birds", marker)...)
		r.accepts(`
		connector.class=org.apache.kafka.connect.mirror.MirrorSourceConnector
		tasks.max=4
		source.cluster.alias=East
		target.cluster.alias=West
		source.cluster.bootstrap.servers=<SOURCE>,<SOURCE>
		target.cluster.bootstrap.servers=<BROKER>,<BROKER>
		topics=.*
		replication.policy.class=org.apache.kafka.connect.mirror.DefaultReplicationPolicy
		refresh.topics.interval.seconds=60
	`)
		r.awaitRecord("East.birds", marker)
	})
}
