package replica

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestRetry: a partition whose directory could not be made free, for want of room, is served once there is some. A damaged one stays as it is.
func TestRetry(t *testing.T) {
	f := newFixture(t)
	tp, id := ids.TopicPartition{Topic: "t"}, ids.NewUUID()
	old, err := f.store.Create(tp, ids.NewUUID(), log.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := old.AppendAsLeader(record.NewBuilder().Append(1, nil, []byte("of a topic that was deleted")).MustBuild(), 1); err != nil {
		t.Fatal(err)
	}
	full := f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRename}, Err: syscall.ENOSPC})
	f.apply(topicOf("t", id, self)...)
	f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
	if led := f.Retry(f.image); len(led) != 0 {
		t.Errorf("while there is no room it leads %v", led)
	}
	full.Remove()
	if led := f.Retry(f.image); len(led) != 1 || led[0].TP != tp || led[0].TopicID != id {
		t.Errorf("with room it leads %v", led)
	}
	f.want("t", id, 0, nil, nil)
	if led := f.Retry(f.image); len(led) != 0 {
		t.Errorf("once it is open it is tried again: %v", led)
	}
	f.recordFailure(&metadata.LocalPartition{TP: tp, TopicID: id}, segment.ErrCorrupt)
	if led := f.Retry(f.image); len(led) != 0 {
		t.Errorf("a damaged log was tried again: %v", led)
	}
}

// TestRetryOfADeletion: the log of a deleted topic that could not be renamed on a full disk goes once that can be done.
func TestRetryOfADeletion(t *testing.T) {
	f, id := newFixture(t), ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	put(t, f.partition("t", 0))
	dir := f.partition("t", 0).Log().Dir()
	full := f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRename}, Path: dir, Err: syscall.ENOSPC})
	f.apply(&metadata.RemoveTopicRecord{TopicID: id})
	f.Retry(f.image)
	if _, err := f.fs.Stat(dir); err != nil {
		t.Fatalf("it is renamed without room: %v", err)
	}
	full.Remove()
	f.Retry(f.image)
	if _, err := f.fs.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("with room it stays: %v", err)
	}
}
