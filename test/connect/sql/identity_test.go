//go:build manual

package sql

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/sqlsink"
	"github.com/moldau/moldau/embedded"
)

func (d *target) alterOffsets(offsets map[connect.TopicPartition]int64) {
	d.t.Helper()
	if err := sqlsink.Sink.AlterOffsets(d.t.Context(), d.connector(nil), offsets); err != nil {
		d.t.Fatal(err)
	}
}

func (s *task) expectNext(want int64) *task {
	s.t.Helper()
	if s.next != want {
		s.t.Fatalf("resumed at %d, want %d", s.next, want)
	}
	return s
}

func TestRecreatedTopic(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (n int)")
		old, recreated := connect.TopicInfo{ID: "old", Partitions: 1}, connect.TopicInfo{ID: "new", Partitions: 1}
		d.openPartition(nil, partition, old).put(item(0), item(1))
		_, err := d.tryOpen(nil, partition, recreated)
		expectError(t, err, "earlier topic...--reset")
		zombie := d.openPartition(nil, partition, old).expectNext(2)
		d.alterOffsets(nil)
		expectError(t, zombie.try(item(2)), "taken over")
		d.openPartition(nil, partition, recreated).expectNext(0).put(item(3))
		d.alterOffsets(map[connect.TopicPartition]int64{partition: 7})
		d.openPartition(nil, partition, recreated).expectNext(7)
	})
}

func TestDroppedTable(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		config := settings{"auto.create": "true"}
		d.open(config).put(item(0))
		d.run("DROP TABLE t")
		expectError(t, d.open(config).try(item(1)), "is gone...--reset")
		other := d.openPartition(config, connect.TopicPartition{Topic: "t", Partition: 1}, connect.TopicInfo{Partitions: 2})
		expectError(t, other.try(item(1)), "is gone")
		d.alterOffsets(nil)
		d.open(config).expectNext(0).put(item(0), item(1))
		d.expect("SELECT n FROM t ORDER BY n", "0", "1")
	})
}

// TestDatabaseFromBeforeTheConnector has a consumer group with offsets that the database knows nothing of.
func TestDatabaseFromBeforeTheConnector(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.clientOptions = []kgo.Opt{kgo.SeedBrokers(embedded.Start(t, embedded.Topic("t", 1)).Addrs()...)}
	client, err := kgo.NewClient(d.clientOptions...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 5, -1)
	if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), "connect-test", offsets); err != nil {
		t.Fatal(err)
	}
	if err := d.validate(replica); err != nil {
		t.Fatal(err)
	}
	d.expectLogged("its consumer group has...--reset")
	for range 2 {
		expectError(t, d.open(replica).try(created("t", 1, "")), "missing or empty...--reset")
	}
	d.run("CREATE TABLE t AS SELECT 0 AS id")
	d.run("ALTER TABLE t ADD PRIMARY KEY (id)")
	d.open(replica).put(created("t", 1, ""))
}

func TestCopyThatBeginsAfterDeletedEventsIsReported(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.run("CREATE TABLE t (id int PRIMARY KEY)")
	d.clientOptions = []kgo.Opt{kgo.SeedBrokers(embedded.Start(t, embedded.Topic("t", 1)).Addrs()...)}
	client, err := kgo.NewClient(d.clientOptions...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	begin := func() {
		s := d.open(replica)
		s.next = 1
		s.put(created("t", 1, ""))
		d.run("DELETE FROM moldau_sink_offsets")
	}
	if begin(); d.logged.Len() > 0 { // as after compaction
		t.Errorf("got %s", d.logged.String())
	}
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 1, -1)
	if _, err := kadm.NewClient(client).DeleteRecords(t.Context(), offsets); err != nil {
		t.Fatal(err)
	}
	begin()
	d.expectLogged("ERROR...first events were deleted...moldau connect snapshot")
}

func TestColumnsForEventsWithoutLogicalTypesAreReported(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.open(settings{"auto.create": "true"}).put(created("t", 1, `, "day": 18262`))
	d.expectLogged("ERROR...without logical types")
}

// createOldOffsets makes the table and the row as release 0.2.0 left them after five records.
func (d *target) createOldOffsets() {
	text := d.pick("varchar", "varbinary")
	d.run("CREATE TABLE moldau_sink_offsets (connector " + text + "(1000) NOT NULL, topic " + text + "(249) NOT NULL, topic_partition integer NOT NULL, " +
		"next_offset bigint NOT NULL, owner " + text + "(64) NOT NULL, format_version integer NOT NULL, PRIMARY KEY (connector, topic, topic_partition))")
	d.run("INSERT INTO moldau_sink_offsets VALUES ('test', 't', 0, 5, 'earlier', 1)")
}

func TestOffsetsOfEarlierRelease(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.createOldOffsets()
		d.run("CREATE TABLE t (n int)")
		topic := connect.TopicInfo{ID: "old", Partitions: 1}
		d.openPartition(nil, partition, topic).expectNext(5).put(item(5))
		// This is what the earlier release reads and writes after going back.
		d.expect("SELECT next_offset, format_version FROM moldau_sink_offsets", "6|1")
		d.run("UPDATE moldau_sink_offsets SET next_offset = 9, owner = 'earlier'")
		d.openPartition(nil, partition, topic).expectNext(9)
		_, err := d.tryOpen(nil, partition, connect.TopicInfo{ID: "new", Partitions: 1})
		expectError(t, err, "earlier topic")
	})
}

func TestConnectorOfEarlierRelease(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.createOldOffsets()
	d.createTrigger()
	user := "earlier_" + d.name
	d.run("CREATE USER " + user + " PASSWORD 'secret'")
	d.run("GRANT SELECT, INSERT, UPDATE, DELETE ON t, moldau_sink_offsets TO " + user)
	d.open(with(replica, settings{"connection.user": user, "connection.password": "secret"})).expectNext(5).put(created("t", 1, `, "n": 1`))
	d.expectLogged("ADD COLUMN state text")
	for id := range 2 {
		d.open(replica).put(created("t", 2+id, `, "n": 1`))
		d.expectLogged("trigger touch...stay in force")
	}
	d.expect("SELECT n FROM t", "-1", "-1", "-1")
}

func TestDatabaseThatHangs(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (n int)")
		p := d.proxied()
		s := d.open(settings{"connection.socketTimeout": d.pick("1", "1000")})
		p.hung.Store(true)
		err := s.try(item(0))
		if expectError(t, err, "has not finished within"); !connect.IsRetriable(err) {
			t.Error("the error is not retriable")
		}
		p.hung.Store(false)
		if err := patiently(func() error { return s.try(item(0)) }); err != nil {
			t.Fatal(err)
		}
		d.expect("SELECT n FROM t", "0")
	})
}

func TestLockThatIsHeld(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.run("CREATE TABLE t (n int)")
	s := d.open(settings{"connection.socketTimeout": "600"})
	if _, err := postgres.Connect(t, d.name).Exec(t.Context(), "BEGIN; LOCK t"); err != nil {
		t.Fatal(err)
	}
	err := s.try(item(0))
	if expectError(t, err, `table "t"...waiting for a lock`); !connect.IsRetriable(err) {
		t.Error("the error is not retriable")
	}
}
