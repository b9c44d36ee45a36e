package connect_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/virtual"
)

// As in derRiesenOtter/BIGD.
func TestPublishedMovesToElasticsearchWithTheWorkersConverters(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		server := r.serve(searchServer)
		r.produceRows(jsonClass, "river_birds", 1)
		r.accepts(`
		connector.class=io.confluent.connect.elasticsearch.ElasticsearchSinkConnector
		tasks.max=1
		topics=river_birds
		key.ignore=true
		connection.url=<SERVER>
		type.name=_doc
	`)
		server.await("/_bulk", plainJSON)
	})
}

// As in thomashuan88/mysql2elastic.
func TestPublishedMovesToElasticsearchWithStringKeys(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		server := r.serve(searchServer)
		r.produceRows(jsonClass, "db.river.birds", 1)
		r.accepts(`
		connector.class=io.confluent.connect.elasticsearch.ElasticsearchSinkConnector
		tasks.max=1
		topics=db.river.birds
		connection.url=<SERVER>
		type.name=_doc
		key.ignore=true
		value.converter=org.apache.kafka.connect.json.JsonConverter
		key.converter=org.apache.kafka.connect.storage.StringConverter
	`)
		server.await("/_bulk", plainJSON)
	})
}

func TestPublishedMovesLogsToDailyOpenSearchIndexes(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		server := r.serve(searchServer)
		r.produce("app.logs.go.locks", 1, nil, []byte(plainJSON))
		r.accepts(`
		connector.class=io.aiven.kafka.connect.opensearch.OpensearchSinkConnector
		tasks.max=1
		topics=app.logs.go.locks,app.logs.go.weirs,app.logs.go.ferries,app.logs.go.tolls
		connection.url=<SERVER>
		connection.username=admin
		connection.password=test-secret
		connection.timeout.ms=3000
		key.converter.schemas.enable=false
		value.converter.schemas.enable=false
		value.converter=org.apache.kafka.connect.json.JsonConverter
		schema.ignore=true
		key.ignore=true
		type.name=_doc
		behavior.on.null.values=ignore
		behavior.on.malformed.documents=report
		external.resource.usage=index
		errors.tolerance=all
		errors.retry.timeout=60000
		errors.retry.delay.max.ms=5000
		errors.deadletterqueue.topic.name=app.logs.go.river.dlt
		errors.deadletterqueue.context.headers.enable=true
		errors.log.enable=true
		retry.backoff.ms=1000
		max.retries=5
		flush.timeout.ms=10000
		linger.ms=3000
		max.buffered.records=2000
		max.in.flight.requests=5
		batch.size=10
		transforms=Rename,ByDay
		transforms.Rename.type=org.apache.kafka.connect.transforms.RegexRouter
		transforms.Rename.regex=^app\.logs\.go\.(.*)$
		transforms.Rename.replacement=logs-go-$1
		transforms.ByDay.type=org.apache.kafka.connect.transforms.TimestampRouter
		transforms.ByDay.topic.format=${topic}-${timestamp}
		transforms.ByDay.timestamp.format=yyyy.MM.dd
	`)
		server.await("/_bulk", `"logs-go-locks-2`)
		server.await("/_bulk", plainJSON)
	})
}

func TestPublishedMovesTextOverHTTP(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		server := r.serve(receiver)
		r.produce("notes", 1, nil, []byte(marker))
		r.accepts(`
		connector.class=io.confluent.connect.http.HttpSinkConnector
		confluent.topic.bootstrap.servers=<BROKER>
		topics=notes
		tasks.max=1
		http.api.url=<SERVER>/api/notes
		reporter.bootstrap.servers=<BROKER>
		reporter.error.topic.name=notes-failed
		reporter.result.topic.name=notes-sent
		reporter.error.topic.replication.factor=1
		confluent.topic.replication.factor=1
		value.converter=org.apache.kafka.connect.storage.StringConverter
		reporter.result.topic.replication.factor=1
	`)
		server.await("^/api/notes$", marker)
		r.awaitRecord("notes-sent", `"queued"`)
	})
}

func TestPublishedMovesJSONOverHTTPAndReportsResponses(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRig(t)
		server := r.serve(receiver)
		r.produce("mail_requests", 1, nil, []byte(`{"to":"invalid"}`))
		r.produce("mail_requests", 1, nil, []byte(plainJSON))
		r.accepts(`
		connector.class=io.confluent.connect.http.HttpSinkConnector
		http.api.url=<SERVER>/v1/mail/send
		headers=Content-Type:application/json|Authorization:ApiKey test-secret
		topics=mail_requests
		tasks.max=1
		batch.max.size=1
		batch.json.as.array=false
		concurrency.limit=5
		request.method=POST
		request.body.format=json
		value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=false
		key.converter=org.apache.kafka.connect.storage.StringConverter
		confluent.topic.bootstrap.servers=<BROKER>
		reporter.bootstrap.servers=<BROKER>
		reporter.error.topic.name=mail-failed
		reporter.result.topic.name=mail-sent
		reporter.error.topic.replication.factor=1
		reporter.result.topic.replication.factor=1
		errors.tolerance=all
		errors.log.enable=true
		errors.log.include.messages=true
		confluent.license=
	`, "concurrency.limit")
		server.await("^/v1/mail/send$", "ApiKey test-secret"+plainJSON)
		wantHeaders(t, r.awaitRecord("mail-failed", "no such address"), "input_record_topic=mail_requests", "input_record_offset=0", "status_code=422")
		wantHeaders(t, r.awaitRecord("mail-sent", "queued"), "input_record_offset=1", "status_code=200")
	})
}

func wantHeaders(t *testing.T, record *kgo.Record, headers ...string) {
	t.Helper()
	var got strings.Builder
	for _, h := range record.Headers {
		fmt.Fprintf(&got, " %s=%s ", h.Key, h.Value)
	}
	for _, header := range headers {
		if !strings.Contains(got.String(), " "+header+" ") {
			t.Errorf("the headers are %s, want %s", &got, header)
		}
	}
}
