//go:build manual

package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/embedded"
)

func (k *task) awaitState(state connect.SnapshotState) {
	k.t.Helper()
	k.pollUntil("a snapshot that is "+string(state), func() bool { return len(k.progress()) == 1 && k.progress()[0].State == state })
}

func (k *task) rowsRead() []string {
	read := events(slices.DeleteFunc(k.stored, func(r connect.Record) bool { return !incremental(r) }))
	k.stored = nil
	return read
}

func TestSignalsFromATable(t *testing.T) {
	k := newTask(t, fourRows+"CREATE TABLE signals (id serial PRIMARY KEY, type text, data text)",
		"signal.data.collection", "public.signals", "table.include.list", "public.t", "publication.autocreate.mode", "filtered", "read.only", "true")
	k.catchUp()
	const execute = `('execute-snapshot', '{"data-collections": ["public.t"], "type": "INCREMENTAL"}')`
	send := func(values string) { k.exec("INSERT INTO signals (type, data) VALUES " + values) }

	send(execute + ", ('pause-snapshot', NULL)")
	k.awaitState(connect.SnapshotPaused)
	k.crash()
	k.awaitState(connect.SnapshotPaused)
	send("('resume-snapshot', '')")
	k.awaitState(connect.SnapshotDone)
	if got := k.rowsRead(); len(got) != 4 {
		t.Errorf("got %q", got)
	}
	send(execute + `, ('stop-snapshot', '{"data-collections": ["\"public\".\"t\""]}')`)
	k.awaitState(connect.SnapshotCancelled)
	send(`('execute-snapshot', '{"data-collections": ["public.t", "x"], "additional-conditions": [{"data-collection": "public.t", "filter": "id = 10"}]}')`)
	k.awaitObstacle("additional conditions are not supported")
	if k.finish(); len(k.rowsRead()) > 0 || !k.log.has("a signal is refused") || !k.log.has("not captured") {
		t.Error("a signal that was stopped or refused has read rows, or is not logged")
	}

	k.cfg["signal.data.collection"] = "signals"
	if err := postgres.Source.Validate(t.Context(), k.connector(k.cfg)); err == nil || !strings.Contains(err.Error(), "signal.data.collection") {
		t.Error(err)
	}
}

func TestSignalsFromATopicAreFollowedOnce(t *testing.T) {
	broker := embedded.Start(t)
	k := newTask(t, fourRows+"CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (7)", "snapshot.mode", "no_data",
		"signal.enabled.channels", "source,kafka", "signal.kafka.bootstrap.servers", strings.Join(broker.Addrs(), ","))
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addrs()...), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("p-signal"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	send := func(key, table string) {
		value := fmt.Sprintf(`{"type": "execute-snapshot", "data": {"data-collections": [%q]}}`, table)
		if err := client.ProduceSync(t.Context(), kgo.KeyStringRecord(key, value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	send("other", "public.t")
	send("p", "public.u")
	k.awaitState(connect.SnapshotDone)
	k.expect("r[7]")
	k.crash()
	send("p", `public\.[t]`)
	k.pollUntil("the rows", func() bool { return len(k.stored) > 0 })
	k.expectFinished("r[10 0]", "r[20 0]", "r[30 0]", "r[40 0]")
}

func TestHeartbeats(t *testing.T) {
	k := newTask(t, "CREATE TABLE beats (id serial PRIMARY KEY); CREATE PUBLICATION dbz_publication",
		"heartbeat.interval.ms", "10", "heartbeat.action.query", "INSERT INTO beats DEFAULT VALUES")
	k.pollUntil("two heartbeats", func() bool { return len(k.stored) == 2 })
	r := k.stored[0]
	if r.Topic != "__debezium-heartbeat.p" || r.Key.Value.(*connect.Struct).Get("serverName") != "p" || k.text("SELECT count(*) FROM beats") != "2" {
		t.Errorf("got %+v, after %s statements", r, k.text("SELECT count(*) FROM beats"))
	}
	k.exec("DROP TABLE beats")
	k.expectFailure("heartbeat.action.query")
}
