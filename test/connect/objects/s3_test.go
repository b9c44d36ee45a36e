//go:build manual && linux

package objects

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/connect/s3"
	"github.com/moldau/moldau/test/harness/wait"
)

const bucket = "lake"

// s3Client returns once the bucket takes writes.
func s3Client(t *testing.T) *minio.Client {
	if *s3URL == "" {
		t.Skip("run with make suite NAME=connectors-s3")
	}
	keys := credentials.NewStaticV4(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), "")
	client := must(minio.New(strings.TrimPrefix(*s3URL, "http://"), &minio.Options{Creds: keys, Region: "us-west-2"}))
	wait.Until(t, "the bucket takes writes", func() bool {
		_ = client.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{})
		return putObject(t.Context(), client, "ready", "1") == nil
	})
	return client
}

func putObject(ctx context.Context, client *minio.Client, key, content string) error {
	_, err := client.PutObject(ctx, bucket, key, strings.NewReader(content), int64(len(content)), minio.PutObjectOptions{})
	return err
}

func s3Target(t *testing.T) target {
	client := s3Client(t)
	return target{
		plugin: s3.Sink, reader: "pyarrow", prefix: bucket,
		config: func(entries ...string) map[string]string {
			return configOf("s3.md", 0, append([]string{"store.url=" + *s3URL}, entries...)...)
		},
		walk: func(dir string) (names []string) {
			for o := range client.ListObjectsIter(context.Background(), bucket, minio.ListObjectsOptions{Prefix: dir + "/", Recursive: true}) {
				names = append(names, must(o.Key, o.Err))
			}
			return names
		},
		read: func(name string) ([]byte, error) {
			o := must(client.GetObject(context.Background(), bucket, name, minio.GetObjectOptions{}))
			defer o.Close()
			return io.ReadAll(o)
		},
	}
}

func sourceConfig(entries ...string) map[string]string {
	return configOf("s3.md", 1, append([]string{"store.url=" + *s3URL}, entries...)...)
}

func TestS3SinkKit(t *testing.T) { testKit(t, s3Target(t)) }

func TestS3SourceKit(t *testing.T) {
	client := s3Client(t)
	connecttest.TestSource(t, s3.Source, func(t *testing.T) connecttest.SourceSystem {
		t.Parallel()
		return connecttest.SourceSystem{
			Config: sourceConfig("topics.dir="+t.Name(), "s3.poll.interval.ms=20"),
			Write: func(ctx context.Context, item int) error {
				return putObject(ctx, client, fmt.Sprintf("%s/t/x=%d/t+%d+%d.json", t.Name(), item%2, item%3, item), fmt.Sprint(item))
			},
			Item: func(r connect.Record) (int, bool) { return int(r.Value.Value.(int64)), true },
		}
	})
}

func TestS3Validation(t *testing.T) {
	to := s3Target(t)
	cases := map[string]string{
		"s3.bucket.name=missing":            "aws s3 mb s3://missing",
		"aws.access.key.id=unknown":         "does not know this key",
		"aws.secret.access.key=wrong":       "check the secret",
		"store.url=http://" + freeAddress(): "that the server is running",
	}
	testValidation(t, sourceConfig, cases)
	cases["aws.access.key.id=reader aws.secret.access.key=reader-secret"] = "s3:PutObject"
	testValidation(t, to.config, cases)
}

func TestS3KilledWorkers(t *testing.T) {
	testKilledWorkers(t, s3Target(t), map[string][]string{
		"page":    nil,
		"parquet": append(typed, "partitioner.class=FieldPartitioner", "partition.field.name=country", "parquet.codec=zstd"),
		"avro":    append(typed, "format.class=AvroFormat", "avro.codec=deflate", "partitioner.class=DailyPartitioner", "timestamp.extractor=RecordField", "timestamp.field=at"),
		"json":    {"format.class=JsonFormat", "s3.compression.type=gzip", "timestamp.extractor=Wallclock", "path.format=HHmmss", "partition.duration.ms=5000"},
	})
}

// consume reads a topic until it has count records, and for a moment longer to notice any more.
func (r *rig) consume(topic string, count int) (records []*kgo.Record) {
	client := must(kgo.NewClient(kgo.SeedBrokers(r.broker.Addrs()...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	defer client.Close()
	poll := func() {
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		records = append(records, client.PollFetches(ctx).Records()...)
	}
	wait.Until(r.T, fmt.Sprint(topic, " has ", count, " records"), func() bool { poll(); return len(records) >= count })
	poll()
	return records
}

func TestS3Restore(t *testing.T) {
	const count = 3000
	to, r := s3Target(t), newRig(t, 1)
	formats := []string{"Parquet", "Avro", "Json"}
	r.createTopics(partitions, append(formats, "orders", "typed")...)
	must(0, r.produce(0, count))
	for _, f := range formats {
		r.create(f, to.config(append(typed, "topics.dir=backup/"+f, "format.class="+f+"Format", "keys.format.class="+f+"Format", "headers.format.class="+f+"Format",
			"store.kafka.keys=true", "store.kafka.headers=true", "flush.size=100")...))
	}
	for _, f := range formats {
		wait.Until(t, "the backup is written", func() bool { return r.committed(f) == count })
	}
	for _, f := range formats {
		r.create("restore-"+f, sourceConfig("topics.dir=backup/"+f, "topic.regex.list="+f+":.*", "value.converter.decimal.format=NUMERIC", "record.batch.max.size=3"))
	}
	first := must(kgo.NewClient(kgo.SeedBrokers(r.broker.Addrs()...), kgo.ConsumeTopics(formats[2])))
	defer first.Close()
	for seen, kills := 0, 1; kills <= 2; kills++ {
		for seen < kills*count/4 {
			seen += first.PollFetches(t.Context()).NumRecords()
		}
		r.workers[0].Kill()
		t.Logf("killed the worker after %d records of the last topic", seen)
		r.workers[0] = r.startWorker(r.workers[0].address)
	}
	for _, f := range formats {
		checkRestored(t, f, r.consume(f, count), count)
	}
}

func checkRestored(t *testing.T, name string, records []*kgo.Record, count int) {
	var rows []map[string]any
	var seen [partitions]int
	for _, record := range records {
		id := seen[record.Partition]*partitions + int(record.Partition)
		seen[record.Partition]++
		if got, want := fmt.Sprintf("%s %s", record.Key, record.Headers), fmt.Sprintf("k%d [{h v%[1]d}]", id); got != want {
			t.Fatalf("%s: got %s, want %s", name, got, want)
		}
		rows = append(rows, nil)
		must(0, json.Unmarshal(record.Value, &rows[len(rows)-1]))
	}
	compare(t, name, rows, count)
}

func TestS3ReadsFilesOfPyarrow(t *testing.T) {
	s3Client(t)
	r := newRig(t, 1)
	r.createTopics(1, "loaded")
	python(t, "write", bucket+"/foreign/part-0.parquet")
	r.create("load", sourceConfig("topics.dir=foreign", "mode=GENERIC", "topic.regex.list=loaded:.*", "value.converter.decimal.format=NUMERIC"))
	var got []string
	for _, record := range r.consume("loaded", 2) {
		got = append(got, string(record.Value))
	}
	if want := []string{
		`{"id":1,"at":1,"price":-1.25,"lines":[{"tags":["a",null]},{"tags":[]}],"attrs":{"k":1}}`,
		`{"id":4294967295,"at":null,"price":null,"lines":[],"attrs":null}`,
	}; !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestS3DebeziumTypesAsOthersReadThem(t *testing.T) {
	const envelope = `{"schema":{"type":"struct","fields":[
		{"field":"a","type":"int32","name":"io.debezium.time.Date"},
		{"field":"b","type":"int64","name":"io.debezium.time.MicroTime"},
		{"field":"c","type":"int64","name":"io.debezium.time.MicroTimestamp"},
		{"field":"d","type":"string","name":"io.debezium.time.ZonedTimestamp"},
		{"field":"e","type":"string","name":"io.debezium.data.Uuid"},
		{"field":"f","type":"string","name":"io.debezium.data.Json"},
		{"field":"g","type":"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]}]},
		"payload":{"a":-1,"b":3600000001,"c":86400000001,"d":"2024-02-29T23:59:59.000001Z","e":"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11","f":"[1.10]","g":{"scale":2,"value":"gw=="}}}`
	const want = "date 1969-12-31|time 01:00:00.000001|datetime 1970-01-02 00:00:00.000001|datetime 2024-02-29 23:59:59.000001+00:00|" +
		"UUID a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11|str [1.10]|Decimal -1.250000000000000000\n"
	to, r := s3Target(t), newRig(t, 1)
	r.createTopics(1, "typed")
	must(0, r.client.ProduceSync(t.Context(), &kgo.Record{Topic: "typed", Value: []byte(envelope)}).FirstErr())
	for _, f := range []string{"Parquet", "Avro"} {
		r.create(f, to.config(append(typed, "topics.dir=debezium/"+f, "format.class="+f+"Format", "flush.size=1")...))
		wait.Until(t, "the record is written", func() bool { return r.committed(f) == 1 })
		if got := string(python(t, "show", bucket+"/debezium/"+f+"/typed")); got != want {
			t.Errorf("%s: read %s, want %s", f, got, want)
		}
	}
}

func TestS3RecreatedTopic(t *testing.T) {
	to, r := s3Target(t), newRig(t, 1)
	r.createTopics(partitions, "orders", "typed")
	must(0, r.produce(0, 3))
	r.create("sink", to.config("topics.dir=recreated", "partitioner.class=DefaultPartitioner", "flush.size=1"))
	wait.Until(t, "the records are written", func() bool { return r.committed("sink") == 3 })
	must(0, must(kadm.NewClient(r.client).DeleteTopics(t.Context(), "orders")).Error())
	r.createTopics(partitions, "orders")
	r.client.PurgeTopicsFromProducing("orders")
	must(0, r.produce(0, 6))
	call := func(method, path, want string) {
		wait.Until(t, path+" responds with "+want, func() bool {
			status, text := r.workers[0].call(method, "/connectors/sink"+path, nil)
			return strings.Contains(fmt.Sprint(status, " ", text), want)
		})
	}
	call("GET", "/status", "an earlier topic of this name")
	call("PUT", "/stop", "204")
	call("DELETE", "/offsets", "would be written twice")
	client := s3Client(t)
	for _, key := range to.walk("recreated/orders") {
		must(0, client.RemoveObject(t.Context(), bucket, key, minio.RemoveObjectOptions{}))
	}
	call("DELETE", "/offsets", "200 ")
	call("PUT", "/resume", "202")
	wait.Until(t, "the new topic is written", func() bool { return len(to.walk("recreated/orders")) == 6 })
}
