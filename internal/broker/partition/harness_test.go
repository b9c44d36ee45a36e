package partition

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const self = ids.NodeID(1)

// fixture is a partition over an in-memory log whose fsyncs can be blocked.
type fixture struct {
	*Partition
	fs *vfs.Fault
}

func policyOf(d Durability) Policy {
	return Policy{Durability: d, MinInSyncReplicas: 1, MaxMessageBytes: 1 << 20, SegmentBytes: 1 << 30}
}

// newFixture returns a partition that self leads in epoch 0, as its only replica.
func newFixture(t testing.TB, d Durability) *fixture {
	t.Helper()
	return newFixtureOn(t, vfs.NewMem(), d)
}

func newFixtureOn(t testing.TB, disk vfs.FS, d Durability) *fixture {
	t.Helper()
	fs := vfs.NewFault(disk)
	if err := fs.MkdirAll("/data"); err != nil {
		t.Fatal(err)
	}
	id := ids.NewUUID()
	l, closer, err := log.OpenOne(log.OneConfig{
		FS: fs, Dir: "/data", TopicPartition: ids.TopicPartition{Topic: "t"}, TopicID: id,
		Config: log.DefaultConfig(), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closer.Close() })
	f := &fixture{New(id, self, l, policyOf(d)), fs}
	f.SetState(alone(0))
	return f
}

// slowDisk calls before ahead of every read of a file that it has created.
type slowDisk struct {
	vfs.FS
	before func()
}

type slowFile struct {
	vfs.File
	disk *slowDisk
}

func (d *slowDisk) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return &slowFile{f, d}, err
}

func (f *slowFile) ReadAt(p []byte, off int64) (int, error) {
	f.disk.before()
	return f.File.ReadAt(p, off)
}

func alone(epoch ids.LeaderEpoch) State {
	return State{Leader: self, LeaderEpoch: epoch, PartitionEpoch: int32(epoch), Replicas: []ids.NodeID{self}, ISR: []ids.NodeID{self}}
}

func following(epoch ids.LeaderEpoch) State {
	s := alone(epoch)
	s.Leader = self + 1
	return s
}

// stall blocks every fsync until release is called.
func (f *fixture) stall() (release func()) {
	gate := make(chan struct{})
	f.fs.SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpSync || e.Op == vfs.OpSyncDir || e.Op == vfs.OpSyncFS {
			<-gate
		}
	})
	return sync.OnceFunc(func() {
		f.fs.SetHook(nil)
		close(gate)
	})
}

// hang starts an append that blocks on the disk until release is called.
func (f *fixture) hang() (release func()) {
	writes, gate, appended := make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	f.fs.SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpWrite {
			writes <- struct{}{}
			<-gate
		}
	})
	go func() {
		_, _ = f.AppendAsLeader(oneRecord(), 1)
		close(appended)
	}()
	<-writes
	return func() {
		f.fs.SetHook(nil)
		close(gate)
		<-appended
	}
}

func oneRecord() record.Batch {
	return record.NewBuilder().Append(time.Now().UnixMilli(), nil, []byte("x")).MustBuild()
}

// put appends one record, and returns the offset after it.
func (f *fixture) put(t testing.TB) ids.Offset {
	t.Helper()
	a, err := f.AppendAsLeader(oneRecord(), AcksAll)
	if err != nil {
		t.Fatal(err)
	}
	return a.LastOffset + 1
}

// waitResult records how a wait ended.
type waitResult struct {
	done chan struct{}
	err  error
}

func (w *waitResult) Done(err error) {
	w.err = err
	close(w.done)
}

// wait registers a waiter for the commit of all records below end.
func (f *fixture) wait(end ids.Offset) *waitResult {
	w := &waitResult{done: make(chan struct{})}
	_, epoch := f.Leader()
	f.WhenCommitted(end, epoch, w)
	return w
}

func (w *waitResult) ended() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

// appendAndSync appends with acks=all, and runs the fsync on the calling goroutine.
func (f *fixture) appendAndSync(b record.Batch) (log.Appended, error) {
	appended, unsynced, err := f.AppendUnsynced(b, AcksAll, log.TxnGuard{})
	if unsynced {
		f.Log().SyncHere()
	}
	return appended, err
}
