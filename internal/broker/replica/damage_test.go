package replica

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// places notes what the controller is told.
type places map[PartitionKey]ids.DirectoryID

func (p places) Assign(key PartitionKey, dir ids.DirectoryID) { p[key] = dir }

func (p places) Ready() bool { return true }

// level2 is places of a cluster that does not go by directories.
type level2 struct{ places }

func (level2) Ready() bool { return false }

// leaders answers as those of partitions where it is true.
type leaders bool

func (l *leaders) Follow(*partition.Partition, ids.NodeID, ids.LeaderEpoch) {}

func (l *leaders) Unfollow(*partition.Partition) {}

func (l *leaders) HasBatch(*metadata.LocalPartition, ids.Offset, []byte) (has, answered bool) {
	return false, bool(*l)
}

func (l *leaders) LeaderResponds(*metadata.LocalPartition) bool { return bool(*l) }

// damage has the log in a directory not open again.
func (f *fixture) damage(dir string) {
	f.t.Helper()
	file, err := f.fs.Create(dir + "/partition.metadata")
	if err == nil {
		_, err = file.WriteAt([]byte("rot"), 0)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// TestDamagedReplica goes from the damage to the replica that takes its place, and no further than others allow.
func TestDamagedReplica(t *testing.T) {
	f := newFixture(t)
	told := places{}
	there := leaders(true)
	f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: told, Followers: &there, Logger: slog.New(slog.DiscardHandler)})
	const other = self + 1
	pair, alone := ids.NewUUID(), ids.NewUUID()
	f.apply(topicOf("pair", pair, self)...)
	f.apply(topicOf("alone", alone, self)...)
	key, dir := PartitionKey{pair, 0}, f.store.Directory(f.partition("pair", 0).Log())
	change := func(leader ids.NodeID, dir ids.DirectoryID) {
		f.apply(&metadata.PartitionChangeRecord{
			TopicID: pair, Leader: leader, Replicas: []ids.NodeID{self, other}, ISR: []ids.NodeID{self, other}, Directories: []ids.DirectoryID{dir, ids.NewUUID()},
		})
	}
	change(self, dir)
	clear(told)
	damaged := f.partition("pair", 0)
	put(t, damaged)

	f.Damaged(ids.TopicPartition{Topic: "alone"}, segment.ErrCorrupt)
	if err := f.partition("alone", 0).Log().Err(); len(told) != 0 || err != nil {
		t.Fatalf("the only replica: the controller was told %v, the log says %v", told, err)
	}
	f.apply(&metadata.PartitionChangeRecord{TopicID: pair, Leader: metadata.NoLeaderChange, ISR: []ids.NodeID{self}})
	f.Damaged(ids.TopicPartition{Topic: "pair"}, segment.ErrCorrupt)
	if err := damaged.Log().Err(); len(told) != 0 || err != nil {
		t.Fatalf("the only one in sync: the controller was told %v, the log says %v", told, err)
	}
	f.Retry(f.image)
	if err := damaged.Log().Err(); len(told) != 0 || err != nil {
		t.Fatalf("later, and still the only one in sync: the controller was told %v, the log says %v", told, err)
	}
	f.apply(&metadata.PartitionChangeRecord{TopicID: pair, Leader: metadata.NoLeaderChange, ISR: []ids.NodeID{self, other}})
	f.Retry(f.image)
	if err := damaged.Log().Err(); told[key] != metadata.LostDirectory || !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("the controller was told %v, the log says %v", told, err)
	}
	clear(told)
	for _, undecided := range []struct {
		leader ids.NodeID
		dir    ids.DirectoryID
	}{{other, dir}, {ids.NoNode, metadata.LostDirectory}} {
		change(undecided.leader, undecided.dir)
		if f.partition("pair", 0) != damaged || len(told) != 0 {
			t.Fatalf("with leader %d and directory %s it is given up, or told of again: %v", undecided.leader, undecided.dir, told)
		}
	}
	change(other, metadata.LostDirectory)
	fresh := f.partition("pair", 0)
	if fresh == damaged || fresh.Log().Err() != nil || fresh.Log().EndOffset() != 0 || told[key] == metadata.LostDirectory || told[key].IsZero() {
		t.Fatalf("with another leader: a log of %d records, and the controller was told %v", fresh.Log().EndOffset(), told)
	}
	change(other, metadata.LostDirectory)
	if f.partition("pair", 0) != fresh {
		t.Fatal("what has taken its place is given up too")
	}
	f.Damaged(ids.TopicPartition{Topic: "pair"}, segment.ErrCorrupt)
	if told[key] != metadata.LostDirectory {
		t.Fatalf("what has taken its place is damaged, and the controller was told %v", told)
	}
	change(other, metadata.LostDirectory)
	if fresh = f.partition("pair", 0); fresh.Log().Err() != nil || told[key] == metadata.LostDirectory {
		t.Fatalf("what has taken its place stays damaged: %v; the controller was told %v", fresh.Log().Err(), told)
	}
	now := told[key]
	clear(told)
	change(other, now)
	if f.partition("pair", 0) != fresh || len(told) != 0 {
		t.Fatalf("at the end the controller was told %v", told)
	}
}

// TestDamagedLogWaitsForItsLeader: the metadata has a broker lead whose machine may be off. Until it has answered, the damaged log may be the only one
// that is left, whether the damage is found while it is used or when it is opened, or was found before a restart that does not see it.
func TestDamagedLogWaitsForItsLeader(t *testing.T) {
	const other = self + 1
	for _, found := range []string{"while used", "when opened", "before a restart"} {
		f, there := newFixture(t), leaders(false)
		id, theirs := ids.NewUUID(), ids.NewUUID()
		follow := func(leader ids.NodeID) {
			f.apply(&metadata.PartitionChangeRecord{
				TopicID: id, Leader: leader, Replicas: []ids.NodeID{self, other}, ISR: []ids.NodeID{other}, Directories: []ids.DirectoryID{metadata.LostDirectory, theirs},
			})
		}
		f.apply(topicOf("t", id, self)...)
		f.apply(&metadata.RegisterBrokerRecord{BrokerID: other, LogDirs: []ids.DirectoryID{theirs}})
		put(t, f.partition("t", 0))
		dir := f.partition("t", 0).Log().Dir()
		switch found {
		case "when opened":
			f.restartAfter(func() { f.damage(dir) })
		case "before a restart":
			follow(other)
		}
		f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: places{}, Followers: &there, Logger: slog.New(slog.DiscardHandler)})
		f.Apply(metadata.Between(nil, f.image), f.image)
		if found == "while used" {
			f.partition("t", 0).Log().TakeOffline(segment.ErrCorrupt)
		}
		for _, leader := range []ids.NodeID{other, ids.NoNode, other} {
			follow(leader)
			f.Retry(f.image)
			if _, err := f.fs.Stat(dir); err != nil {
				t.Errorf("damage found %s: with leader %d, which has not answered, the log is gone: %v", found, leader, err)
			}
		}
		f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
		there = true
		f.Retry(f.image)
		if p := f.partition("t", 0); p.Log().Err() != nil || p.Log().EndOffset() != 0 {
			t.Errorf("damage found %s: in its place is a log of %d records, %v", found, p.Log().EndOffset(), p.Log().Err())
		}
	}
}

// TestLostLogReturns: while nobody leads, a log that was found damaged and opens well is used where its broker was the last that led, or has the only one.
func TestLostLogReturns(t *testing.T) {
	const other = self + 1
	one := "1"
	for _, c := range []struct {
		registered bool // the other broker
		last       []ids.NodeID
		want       *kerr.Error
	}{
		{true, []ids.NodeID{other}, kerr.KafkaStorageError},
		{true, []ids.NodeID{self}, nil},
		{false, []ids.NodeID{other}, nil},
	} {
		f, id, theirs := newFixture(t), ids.NewUUID(), ids.NewUUID()
		f.apply(topicOf("t", id, self)...)
		put(t, f.partition("t", 0))
		if c.registered {
			f.apply(&metadata.RegisterBrokerRecord{BrokerID: other, LogDirs: []ids.DirectoryID{theirs}})
		}
		f.apply(&metadata.PartitionChangeRecord{
			TopicID: id, Leader: ids.NoNode, Replicas: []ids.NodeID{self, other}, ISR: []ids.NodeID{}, LastKnownELR: c.last, Directories: []ids.DirectoryID{metadata.LostDirectory, theirs},
		}, &metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"}, Name: "max.message.bytes", Value: &one})
		f.restart()
		f.want("t", id, 0, c.want, c.want)
		if got := f.store.Log(ids.TopicPartition{Topic: "t"}).Config().MaxMessageBytes; got != 1 { // and so by the topic's retention
			t.Errorf("the log goes by the configs of another topic: max.message.bytes is %d", got)
		}
	}
}

// TestDamagedLogIsRestored: where nobody leads, who was found damaged has a log again once its directory is restored. Without that the controller is told that
// nothing is left, and only then is an empty one made, or it would be taken for the restored one. One that is restored later still counts as that.
func TestDamagedLogIsRestored(t *testing.T) {
	f, there, told := newFixture(t), leaders(false), places{}
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	put(t, f.partition("t", 0))
	dir, where := f.partition("t", 0).Log().Dir(), f.store.Directory(f.partition("t", 0).Log())
	in := func(dir ids.DirectoryID) *metadata.PartitionChangeRecord {
		return &metadata.PartitionChangeRecord{
			TopicID: id, Leader: ids.NoNode, Replicas: []ids.NodeID{self, self + 1}, ISR: []ids.NodeID{}, Directories: []ids.DirectoryID{dir, ids.NewUUID()},
		}
	}
	f.apply(in(metadata.LostDirectory))
	restart := func(from, to string) {
		f.restartAfter(func() {
			if err := f.fs.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		})
		clear(told)
		f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: told, Followers: &there, Logger: slog.New(slog.DiscardHandler)})
		f.Apply(metadata.Between(nil, f.image), f.image)
		f.Retry(f.image)
	}
	want := func(what string, records ids.Offset, place ids.DirectoryID) {
		t.Helper()
		if end := f.partition("t", 0).Log().EndOffset(); end != records || told[PartitionKey{id, 0}] != place {
			t.Errorf("%s: with a log of %d records the controller was told %v, want %d and %v", what, end, told, records, place)
		}
	}
	restart(dir, "/backup")
	f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
	if told[PartitionKey{id, 0}] != metadata.GoneDirectory {
		t.Errorf("without a log the controller was told %v", told)
	}
	restart("/backup", dir)
	want("restored", 1, where)

	restart(dir, "/backup")
	f.apply(in(metadata.GoneDirectory))
	want("gone", 0, f.store.Directory(f.partition("t", 0).Log()))
	restart("/backup", dir)
	want("restored after that", 1, metadata.LostDirectory)
	f.apply(in(metadata.LostDirectory))
	want("known to be restored", 1, where)
}

// TestDamagedLogIsOffline: a damaged log that is not here may be in a directory that is offline, and is not gone.
func TestDamagedLogIsOffline(t *testing.T) {
	f, there, told := newFixture(t), leaders(false), places{}
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	put(t, f.partition("t", 0))
	root := f.partition("t", 0).Log().DataDir()
	f.apply(&metadata.PartitionChangeRecord{
		TopicID: id, Leader: ids.NoNode, Replicas: []ids.NodeID{self, self + 1}, ISR: []ids.NodeID{}, Directories: []ids.DirectoryID{metadata.LostDirectory, ids.NewUUID()},
	})
	f.restartAfter(func() { f.fs.Inject(vfs.Rule{Path: root + "/*", Err: syscall.EIO}) })
	f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: told, Followers: &there, Logger: slog.New(slog.DiscardHandler)})
	f.Apply(metadata.Between(nil, f.image), f.image)
	f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
	if !f.store.AnyOffline() || len(told) != 0 {
		t.Errorf("a directory is offline: %v, and the controller was told %v", f.store.AnyOffline(), told)
	}
}

// TestDiskOfADamagedLogGoes: a disk that dies while it is read makes logs damaged first. No other log is made while its directory is offline, after a restart
// neither: when it comes back there would be two, and the broker would not start.
func TestDiskOfADamagedLogGoes(t *testing.T) {
	f, there := newFixture(t), leaders(true)
	id, theirs := ids.NewUUID(), ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	put(t, f.partition("t", 0))
	damaged := f.partition("t", 0).Log()
	follow := func() {
		f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: places{}, Followers: &there, Logger: slog.New(slog.DiscardHandler)})
		f.Apply(metadata.Between(nil, f.image), f.image)
	}
	follow()
	damaged.SetHighWatermark(damaged.EndOffset())
	damaged.TakeOffline(segment.ErrCorrupt)
	dead := f.fs.Inject(vfs.Rule{Path: damaged.DataDir() + "/*", Err: syscall.EIO})
	if err := f.store.CheckpointHighWatermarks(); err == nil || !f.store.AnyOffline() {
		t.Fatalf("the disk is dead, and a checkpoint says %v", err)
	}
	f.apply(&metadata.PartitionChangeRecord{
		TopicID: id, Leader: self + 1, Replicas: []ids.NodeID{self, self + 1}, ISR: []ids.NodeID{self + 1}, Directories: []ids.DirectoryID{metadata.LostDirectory, theirs},
	})
	for _, when := range []string{"while the broker runs", "after a restart"} {
		f.Retry(f.image)
		if l := f.store.Log(ids.TopicPartition{Topic: "t"}); l != nil && l != damaged {
			t.Errorf("%s another log is made in %s", when, l.DataDir())
		}
		f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
		f.restart()
		follow()
	}
	f.restartAfter(dead.Remove)
	follow()
	if p := f.partition("t", 0); p.Log().Err() != nil || p.Log().EndOffset() != 0 {
		t.Errorf("with the disk back there is a log of %d records, %v", p.Log().EndOffset(), p.Log().Err())
	}
}

// TestLogThatDoesNotTellItsTopic: where its partition.metadata is damaged it stays as it is, however often the broker starts. Once that file is gone the
// log is that of the topic of its name.
func TestLogThatDoesNotTellItsTopic(t *testing.T) {
	f, id, value := newFixture(t), ids.NewUUID(), "1"
	f.apply(topicOf("t", id, self)...)
	f.apply(&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"}, Name: "max.message.bytes", Value: &value})
	put(t, f.partition("t", 0))
	dir := f.partition("t", 0).Log().Dir()
	f.restartAfter(func() { f.damage(dir) })
	for range 2 {
		f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
		f.restart()
	}
	f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
	f.restartAfter(func() {
		if err := f.fs.Remove(dir + "/partition.metadata"); err != nil {
			t.Fatal(err)
		}
	})
	l := f.partition("t", 0).Log()
	if l.EndOffset() != 1 || l.TopicID() != id || l.Config().MaxMessageBytes != 1 {
		t.Errorf("it has %d records, topic id %s and max.message.bytes %d", l.EndOffset(), l.TopicID(), l.Config().MaxMessageBytes)
	}
}

// TestLogThatMayBeAnotherTopics: a log without partition.metadata may be that of a deleted topic of the name. It is fetched again where others have the
// partition, unless its broker was the last that led.
func TestLogThatMayBeAnotherTopics(t *testing.T) {
	const other = self + 1
	for last, want := range map[ids.NodeID]ids.Offset{self: 1, other: 0} {
		f, there, told := newFixture(t), leaders(true), places{}
		id, theirs := ids.NewUUID(), ids.NewUUID()
		f.apply(topicOf("t", id, self)...)
		f.apply(&metadata.RegisterBrokerRecord{BrokerID: other, LogDirs: []ids.DirectoryID{theirs}})
		put(t, f.partition("t", 0))
		dir, where := f.partition("t", 0).Log().Dir(), f.store.Directory(f.partition("t", 0).Log())
		in := func(leader ids.NodeID, dir ids.DirectoryID) *metadata.PartitionChangeRecord {
			return &metadata.PartitionChangeRecord{
				TopicID: id, Leader: leader, Replicas: []ids.NodeID{self, other}, ISR: []ids.NodeID{last}, LastKnownELR: []ids.NodeID{last}, Directories: []ids.DirectoryID{dir, theirs},
			}
		}
		f.apply(in(last, where))
		f.restartAfter(func() {
			if err := f.fs.Remove(dir + "/partition.metadata"); err != nil {
				t.Fatal(err)
			}
		})
		f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: told, Followers: &there, Logger: slog.New(slog.DiscardHandler)})
		f.Apply(metadata.Between(nil, f.image), f.image)
		f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
		if told[PartitionKey{id, 0}] != metadata.LostDirectory {
			t.Errorf("the controller was told %v", told)
		}
		leader := other
		if last == self {
			leader = ids.NoNode
		}
		f.apply(in(leader, metadata.LostDirectory))
		if l := f.partition("t", 0).Log(); l.EndOffset() != want || l.TopicID() != id {
			t.Errorf("broker %d led last: the log has %d records and topic id %s", last, l.EndOffset(), l.TopicID())
		}
	}
}

// TestRemovedDamagedLog: the only replica is served again, without its records, once its damaged directory has been removed.
func TestRemovedDamagedLog(t *testing.T) {
	f := newFixture(t)
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	put(t, f.partition("t", 0))
	dir := f.partition("t", 0).Log().Dir()
	f.restartAfter(func() { f.damage(dir) })
	f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
	f.restartAfter(func() {
		if err := f.fs.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	})
	if end := f.partition("t", 0).Log().EndOffset(); end != 0 {
		t.Errorf("it has %d records", end)
	}
}

// TestDeleteDamaged: the deletion of a topic takes its damaged log along, so that the name can be used again.
func TestDeleteDamaged(t *testing.T) {
	f := newFixture(t)
	first, second := ids.NewUUID(), ids.NewUUID()
	f.apply(topicOf("t", first, self)...)
	put(t, f.partition("t", 0))
	dir := f.partition("t", 0).Log().Dir()
	f.restartAfter(func() { f.damage(dir) })
	f.want("t", first, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
	f.apply(&metadata.RemoveTopicRecord{TopicID: first})
	f.apply(topicOf("t", second, self)...)
	f.want("t", second, 0, nil, nil)
}

// TestAssignRequest has what was assigned, once, by directory and topic.
func TestAssignRequest(t *testing.T) {
	want := map[PartitionKey]ids.DirectoryID{}
	topics, dirs := []ids.TopicID{ids.NewUUID(), ids.NewUUID()}, []ids.DirectoryID{ids.NewUUID(), metadata.LostDirectory}
	for i := range 20 {
		want[PartitionKey{topics[i%2], int32(i)}] = dirs[i%3%2]
	}
	req := AssignRequest(3, 7, want)
	if req.BrokerID != 3 || req.BrokerEpoch != 7 || len(req.Directories) != 2 || len(req.Directories[0].Topics) != 2 {
		t.Fatalf("%+v", req)
	}
	for _, dir := range req.Directories {
		for _, topic := range dir.Topics {
			for _, p := range topic.Partitions {
				key := PartitionKey{topic.TopicID, p.Partition}
				if want[key] != ids.DirectoryID(dir.ID) {
					t.Errorf("%v is assigned to %v", key, dir.ID)
				}
				delete(want, key)
			}
		}
	}
	if len(want) != 0 {
		t.Errorf("left out: %v", want)
	}
}
