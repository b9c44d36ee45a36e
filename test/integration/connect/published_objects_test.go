package connect_test

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/test/harness/virtual"
)

// As in DeepHiveMind/Distributed_DataMesh_2.0_Cloud_Implementation.
func TestPublishedMovesAvroToS3ByTheHour(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		bucket := r.serve(objectStore)
		r.produceRows(jsonClass, "pub.river.birds.state.v1", 200)
		r.accepts(`
		connector.class=io.confluent.connect.s3.S3SinkConnector
		partitioner.class=io.confluent.connect.storage.partitioner.HourlyPartitioner
		partition.duration.ms=300000
		flush.size=200
		topics=pub.river.birds.state.v1
		rotate.schedule.interval.ms=20000
		tasks.max=1
		timezone=Europe/Zurich
		locale=en
		schema.generator.class=io.confluent.connect.storage.hive.schema.DefaultSchemaGenerator
		storage.class=io.confluent.connect.s3.storage.S3Storage
		format.class=io.confluent.connect.s3.format.avro.AvroFormat
		s3.region=us-east-1
		s3.bucket.name=pub.river.birds-bucket
		topics.dir=refined/birds.state.v1
		s3.part.size=5242880
		store.url=<SERVER>
		key.converter=org.apache.kafka.connect.storage.StringConverter
	` + s3Keys)
		bucket.await(`^/pub.river.birds-bucket/refined/birds.state.v1/pub.river.birds.state.v1/year=.*/hour=.*\.avro$`, marker)
	})
}

const s3Keys = `
	aws.access.key.id=key
	aws.secret.access.key=test-secret`

// As in hiteshladha-kainos/kafka_cluster_poc, which has AWS in place of store.url.
func TestPublishedMovesPlainJSONToS3(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		bucket := r.serve(objectStore)
		r.produce("sightings_raw", 10, nil, []byte(plainJSON))
		r.accepts(`
		connector.class=io.confluent.connect.s3.S3SinkConnector
		s3.region=eu-west-1
		flush.size=10
		schema.compatibility=NONE
		tasks.max=10
		topics=sightings_raw
		format.class=io.confluent.connect.s3.format.json.JsonFormat
		storage.class=io.confluent.connect.s3.storage.S3Storage
		s3.bucket.name=river-lake
		topics.dir=raw
		key.converter=org.apache.kafka.connect.storage.StringConverter
		value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=false
		store.url=<SERVER>
	` + s3Keys)
		bucket.await(`^/river-lake/raw/sightings_raw/partition=0/.*\.json$`, plainJSON)
	})
}

// As in Evelyn-Bayes/cpdocker.
func TestPublishedMovesABackupFromS3(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		bucket := r.serve(objectStore)
		r.produceRows(jsonClass, "original", 1)
		r.accepts(`
		connector.class=S3SinkConnector
		topics=original
		flush.size=1
		s3.bucket.name=backup
		store.url=<SERVER>
	` + s3Keys)
		bucket.await(`^/backup/topics/original/.*\.avro$`, marker)
		bucket.Lock()
		for path, content := range bucket.stored {
			if name, ok := renameBackup(path); ok {
				bucket.stored[name] = content
			}
		}
		bucket.Unlock()
		r.accepts(`
		connector.class=io.confluent.connect.s3.source.S3SourceConnector
		confluent.topic.bootstrap.servers=<BROKER>
		tasks.max=1
		topics=birds
		format.class=io.confluent.connect.s3.format.avro.AvroFormat
		s3.bucket.name=restore
		storage.class=io.confluent.connect.s3.storage.S3Storage
		store.url=<SERVER>/
	`+s3Keys, "topics")
		r.awaitRecord("birds", marker)
	})
}

// renameBackup returns the path that a file of the topic "original" would have for "birds".
func renameBackup(path string) (string, bool) {
	rest, ok := strings.CutPrefix(path, "/backup/topics/original/")
	return "/restore/topics/birds/" + strings.Replace(rest, "original", "birds", 1), ok
}

// As in jasondavindev/open-dataplatform.
func TestPublishedAcceptsParquetToHDFSByField(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		r.hangUp()
		r.accepts(`
		connector.class=io.confluent.connect.hdfs.HdfsSinkConnector
		tasks.max=3
		topics=river-birds
		flush.size=10
		bootstrap.servers=<BROKER>
		hdfs.url=hdfs://<NAMENODE>
		format.class=io.confluent.connect.hdfs.parquet.ParquetFormat
		value.converter=io.confluent.connect.avro.AvroConverter
		value.converter.schema.registry.url=<REGISTRY>
		topics.dir=/lake/topics
		logs.dir=/lake/logs
		partitioner.class=io.confluent.connect.storage.partitioner.FieldPartitioner
		partition.field.name=name
	`, "bootstrap.servers")
	})
}

// As in fdmsantos/mytechdocs.
func TestPublishedAcceptsHDFSWithDefaults(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t, "key.converter=StringConverter", "value.converter="+avroClass, "value.converter.schemas.enable=true", "value.converter.schema.registry.url=<REGISTRY>")
		r.hangUp()
		r.accepts(`
		connector.class=io.confluent.connect.hdfs.HdfsSinkConnector
		flush.size=2
		topics=birds
		tasks.max=1
		hdfs.url=hdfs://<NAMENODE>/user/warden/
	`)
	})
}
