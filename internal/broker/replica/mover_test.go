package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func (f *fixture) mover() *Mover {
	unlimited := func() int64 { return -1 }
	return NewMover(f.Table, f.store, MoveRates{Requested: unlimited, Planned: unlimited}, slog.New(slog.DiscardHandler))
}

// otherDir is the directory that a partition is not in.
func otherDir(p *partition.Partition) string {
	return map[string]string{"/data": "/more", "/more": "/data"}[p.Log().DataDir()]
}

// TestMoveUnderLoad moves a partition to and fro while producers append and a reader reads: what the reader
// sees is what was acknowledged, in order.
func TestMoveUnderLoad(t *testing.T) {
	f := newFixture(t)
	f.apply(topicOf("t", ids.NewUUID(), self)...)
	p, m := f.partition("t", 0), f.mover()
	const records, moves = 4000, 6
	var load sync.WaitGroup
	load.Go(func() {
		for n := range records {
			b := record.NewBuilder().Append(time.Now().UnixMilli(), nil, fmt.Append(nil, n)).MustBuild()
			if got, err := p.AppendAsLeader(b, partition.AcksAll); err != nil || got.BaseOffset != ids.Offset(n) {
				t.Errorf("append %d: %+v, %v", n, got, err)
				return
			}
		}
	})
	load.Go(func() {
		for next := ids.Offset(0); next < records && !t.Failed(); {
			next = readOn(t, p, next)
		}
	})
	for range moves {
		move(t, m, p)
	}
	load.Wait()
	m.Stop()
}

// move moves a partition to the other directory and returns when it is there.
func move(t *testing.T, m *Mover, p *partition.Partition) {
	t.Helper()
	dir, watch := otherDir(p), partition.NewWatch()
	p.Watch(watch, 0)
	defer p.Unwatch(watch, 0)
	if err := m.Move(p.TopicPartition(), dir); err != nil {
		t.Fatal(err)
	}
	for p.Log().DataDir() != dir {
		<-watch.C
	}
}

// TestMoveLeavesLittleForTheEnd: what producers send while the copy is synced is copied, and synced, before they have to wait for the rest.
func TestMoveLeavesLittleForTheEnd(t *testing.T) {
	f := newFixture(t)
	f.apply(topicOf("t", ids.NewUUID(), self)...)
	p, m := f.partition("t", 0), f.mover()
	defer m.Stop()
	put(t, p)
	large := record.NewBuilder().Append(1, nil, make([]byte, 600_000)).MustBuild() // a piece of a move
	syncs, unsynced, left := 0, 0, -1                                              // of the copy, in pieces
	f.fs.SetHook(func(e vfs.Event) {
		if left >= 0 || !strings.HasSuffix(filepath.Dir(e.Name), "-future") {
			return
		}
		isLog := filepath.Ext(e.Name) == ".log"
		switch {
		case filepath.Base(e.Name) == "moved": // nobody can append any more, and all is copied
			left = unsynced
		case isLog && e.Op == vfs.OpWrite:
			unsynced++
		case isLog && e.Op == vfs.OpSync && unsynced > 0:
			unsynced = 0
			for range 4 * max(0, 3-syncs) {
				if _, err := p.AppendAsLeader(slices.Clone(large), partition.AcksAll); err != nil {
					t.Error(err)
				}
			}
			syncs++
		}
	})
	move(t, m, p)
	f.fs.SetHook(nil)
	if syncs < 3 || left > 1 || p.Log().EndOffset() != 25 {
		t.Errorf("after %d syncs %d pieces were left; the log ends at %d", syncs, left, p.Log().EndOffset())
	}
}

func TestMoveIsRefused(t *testing.T) {
	f := newFixture(t)
	f.apply(topicOf("t", ids.NewUUID(), self, self+1)...)
	p, m := f.partition("t", 0), f.mover()
	defer m.Stop()
	put(t, p)
	elsewhere, unknown := p.TopicPartition(), p.TopicPartition()
	elsewhere.Partition, unknown.Topic = 1, "unknown"
	for _, c := range []struct {
		tp   ids.TopicPartition
		dir  string
		want error
	}{
		{p.TopicPartition(), "/nowhere", kerr.LogDirNotFound},
		{elsewhere, "/more", kerr.ReplicaNotAvailable},
		{unknown, "/more", kerr.UnknownTopicOrPartition},
		{p.TopicPartition(), p.Log().DataDir(), nil},
	} {
		if err := m.Move(c.tp, c.dir); !errors.Is(err, c.want) {
			t.Errorf("%s to %s: %v, want %v", c.tp, c.dir, err, c.want)
		}
	}
	if p.Log().EndOffset() != 1 || p.Log().Err() != nil {
		t.Errorf("the log ends at %d, %v", p.Log().EndOffset(), p.Log().Err())
	}
}

// TestMoveResumes: what a stop interrupted is begun again, for each partition.
func TestMoveResumes(t *testing.T) {
	f := newFixture(t)
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self, self)...)
	for n := range int32(2) {
		p := f.partition("t", n)
		put(t, p)
		if m, err := f.store.BeginMove(p.TopicPartition(), otherDir(p)); m == nil || err != nil {
			t.Fatal(m, err)
		}
	}
	from := f.partition("t", 0).Log().DataDir()
	f.restart()
	m := f.mover()
	defer m.Stop()
	p := f.partition("t", 0)
	watch := partition.NewWatch()
	p.Watch(watch, 0)
	m.Resume(func(ids.TopicPartition) balance.Reason { return balance.Resumed })
	for p.Log().DataDir() == from {
		<-watch.C
	}
	if p.Log().EndOffset() != 1 {
		t.Errorf("it ends at %d", p.Log().EndOffset())
	}
}

// TestMoveBeforeTheDiskIsGone: a broker dies right after a move, and the disk that the replica was on does not come back. Until the controller knows where the
// replica is now it is told of as a restored one, for it is not a new one.
func TestMoveBeforeTheDiskIsGone(t *testing.T) {
	f := newFixture(t)
	id, theirs, gone := ids.NewUUID(), ids.NewUUID(), ids.NewUUID()
	f.apply(topicOf("t", id, self, self)...)
	for n := range int32(2) {
		put(t, f.partition("t", n))
	}
	from := f.partition("t", 0).Log().DataDir()
	m := f.mover()
	move(t, m, f.partition("t", 0))
	m.Stop()
	here := f.store.Directory(f.partition("t", 0).Log())
	if f.store.Directory(f.partition("t", 1).Log()) != here {
		t.Fatal("the other partition is on the disk that goes")
	}
	restart := func() {
		f.restartAfter(func() { f.fs.Inject(vfs.Rule{Path: from + "/*", Err: syscall.EIO}) })
	}
	// toldOf is what a controller hears of the two replicas that has them in dir, while nobody leads.
	toldOf := func(dir ids.DirectoryID) [2]ids.DirectoryID {
		told := places{}
		f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: told, Logger: slog.New(slog.DiscardHandler)})
		records := []metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: self, LogDirs: []ids.DirectoryID{here}}}
		for n := range int32(2) {
			records = append(records, &metadata.PartitionChangeRecord{
				TopicID: id, PartitionID: n, Leader: ids.NoNode, Replicas: []ids.NodeID{self, self + 1}, ISR: []ids.NodeID{}, LastKnownELR: []ids.NodeID{self}, Directories: []ids.DirectoryID{dir, theirs},
			})
		}
		f.apply(records...)
		return [2]ids.DirectoryID{told[PartitionKey{id, 0}], told[PartitionKey{id, 1}]}
	}
	restart()
	for _, c := range []struct {
		known ids.DirectoryID
		want  [2]ids.DirectoryID
	}{
		{gone, [2]ids.DirectoryID{metadata.LostDirectory, here}},
		{metadata.LostDirectory, [2]ids.DirectoryID{here, here}},
		{here, [2]ids.DirectoryID{}},
		{gone, [2]ids.DirectoryID{here, here}},
	} {
		if got := toldOf(c.known); got != c.want {
			t.Errorf("the controller has them in %v and is told %v, want %v", c.known, got, c.want)
		}
		restart()
	}
}

// TestMoveIsToldToNobody: what a move has left behind would stay for ever in a cluster that does not want to know where replicas are.
func TestMoveIsToldToNobody(t *testing.T) {
	for _, to := range []DirAssigner{level2{places{}}, places{}} {
		f := newFixture(t)
		f.Table = NewTable(Config{Node: self, Logs: f.store, Settings: settings, Assigner: to, Logger: slog.New(slog.DiscardHandler)})
		f.apply(topicOf("t", ids.NewUUID(), self)...)
		p, m := f.partition("t", 0), f.mover()
		move(t, m, p)
		m.Stop()
		if p.Log().DirAssignmentPending() != to.Ready() {
			t.Errorf("the cluster wants to know: %t; the log is untold: %t", to.Ready(), p.Log().DirAssignmentPending())
		}
	}
}

// TestMoveToADiskThatGoes: a broker dies right after a move, and the disk that the replica is on now is away at the next start. The controller, which has the replica where
// it was, hears of that, and there is no log until the disk is back, or gone for good. Then it is the one that was left behind.
func TestMoveToADiskThatGoes(t *testing.T) {
	for _, comesBack := range []bool{true, false} {
		f, id, told := newFixture(t), ids.NewUUID(), places{}
		f.apply(topicOf("t", id, self)...)
		p := f.partition("t", 0)
		put(t, p)
		from := f.store.Directory(p.Log())
		m, err := f.store.BeginMove(p.TopicPartition(), otherDir(p))
		if err == nil {
			_, err = m.Copy()
		}
		if err == nil {
			err = p.ReplaceLog(m.Switch)
		}
		if err != nil {
			t.Fatal(err)
		}
		put(t, p)
		to, dir := f.store.Directory(p.Log()), p.Log().DataDir()
		in := func(dir ids.DirectoryID) *metadata.PartitionChangeRecord {
			return &metadata.PartitionChangeRecord{TopicID: id, Leader: metadata.NoLeaderChange, Directories: []ids.DirectoryID{dir}}
		}
		f.apply(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.LatestVersion},
			&metadata.RegisterBrokerRecord{BrokerID: self, LogDirs: []ids.DirectoryID{from}}, in(from))
		f.assigner = told
		var fault *vfs.Injected
		f.restartAfter(func() { fault = f.fs.Inject(vfs.Rule{Path: dir + "/*", Err: syscall.EIO}) })
		for _, known := range []ids.DirectoryID{from, to} {
			f.apply(in(known))
			f.Retry(f.image)
			f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
			if (known == from) != (told[PartitionKey{id, 0}] == to) {
				t.Errorf("the controller has it in %v and is told %v; it was in %v and is in %v", known, told, from, to)
			}
			clear(told)
		}
		f.restartAfter(func() {
			fault.Remove()
			if comesBack {
				return
			}
			if err := f.fs.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
		})
		want, place := ids.Offset(2), ids.DirectoryID{}
		if !comesBack {
			want, place = 1, from
		}
		if end := f.partition("t", 0).Log().EndOffset(); end != want || told[PartitionKey{id, 0}] != place {
			t.Errorf("the disk comes back: %t; there are %d records, want %d; the controller is told %v", comesBack, end, want, told)
		}
	}
}

// TestMoveOfADeletedTopic: deleting the topic ends the move, and a new topic of the name is another one.
func TestMoveOfADeletedTopic(t *testing.T) {
	f := newFixture(t)
	for range 20 {
		id := ids.NewUUID()
		f.apply(topicOf("t", id, self)...)
		p, m := f.partition("t", 0), f.mover()
		for range 10 {
			put(t, p)
		}
		if err := m.Move(p.TopicPartition(), otherDir(p)); err != nil {
			t.Fatal(err)
		}
		f.apply(&metadata.RemoveTopicRecord{TopicID: id})
		again := ids.NewUUID()
		f.apply(topicOf("t", again, self)...)
		p = f.partition("t", 0)
		put(t, p)
		m.Stop()
		if l := p.Log(); l.EndOffset() != 1 || l.Err() != nil || l.TopicID() != again || f.store.Log(p.TopicPartition()) != l {
			t.Fatalf("the new log ends at %d, %v", l.EndOffset(), l.Err())
		}
		f.apply(&metadata.RemoveTopicRecord{TopicID: again})
	}
}

// readOn reads what there is from next on and returns where to go on.
func readOn(t *testing.T, p *partition.Partition, next ids.Offset) ids.Offset {
	res, err := p.Read(&partition.FetchRequest{From: next, CurrentEpoch: ids.NoLeaderEpoch, LastFetchedEpoch: ids.NoLeaderEpoch, MaxBytes: 1 << 16, AtLeastOne: true})
	if err != nil {
		t.Errorf("read at %d: %v", next, err)
		return next
	}
	defer res.Slice.Release()
	buf := make([]byte, res.Slice.Len())
	if _, err := res.Slice.ReadInto(buf); err != nil && len(buf) > 0 {
		t.Errorf("read at %d: %v", next, err)
	}
	for rest := buf; len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.First(rest); err != nil {
			t.Errorf("read at %d: %v", next, err)
			return next
		}
		for r := range b.Records() {
			if r.Offset != next || string(r.Value) != fmt.Sprint(next) {
				t.Errorf("offset %d holds %q, want %d", r.Offset, r.Value, next)
			}
			next = r.Offset + 1
		}
	}
	return next
}
