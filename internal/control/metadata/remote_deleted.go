package metadata

import (
	"fmt"
	"iter"

	"github.com/moldau/moldau/internal/base/ordered"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// DeletedRemoteTopicRecord with Forget removes a deleted remote topic: a topic that had a RemoteLog
// when it was deleted, and may still have objects in the bucket. Without Forget it adds one, which
// only a snapshot needs, because a RemoveTopicRecord implies that.
type DeletedRemoteTopicRecord struct {
	TopicID ids.TopicID
	Name    string
	Forget  bool
}

// DeletedRemoteTopic returns the name of a deleted topic that may still have objects in the bucket.
func (img *Image) DeletedRemoteTopic(id ids.TopicID) (name string, ok bool) {
	return img.deletedRemote.Get(string(id[:]))
}

// DeletedRemoteTopics returns the ids and names of all such topics, in the order of their ids.
func (img *Image) DeletedRemoteTopics() iter.Seq2[ids.TopicID, string] {
	return func(yield func(ids.TopicID, string) bool) {
		img.deletedRemote.Scan(func(key, name string) bool {
			return yield(ids.TopicID([]byte(key)), name)
		})
	}
}

func (d *Delta) editDeletedRemote() *ordered.Map[string] {
	if !d.ownDeletedRemote {
		d.ownDeletedRemote = true
		d.next.deletedRemote = d.base.deletedRemote.Copy()
	}
	return &d.next.deletedRemote
}

func (d *Delta) replayDeletedRemote(rec *DeletedRemoteTopicRecord) error {
	if t, ok := d.next.TopicByID(rec.TopicID); ok {
		return fmt.Errorf("topic %q with id %s is not deleted", t.Name, t.ID)
	}
	if rec.Forget {
		d.editDeletedRemote().Delete(string(rec.TopicID[:]))
	} else {
		d.editDeletedRemote().Set(string(rec.TopicID[:]), rec.Name)
	}
	return nil
}

func (img *Image) yieldDeletedRemote(yield func(Record) bool) bool {
	for id, name := range img.DeletedRemoteTopics() {
		if !yield(&DeletedRemoteTopicRecord{TopicID: id, Name: name}) {
			return false
		}
	}
	return true
}

func (*DeletedRemoteTopicRecord) kind() (recordType, recordVersion) { return typeDeletedRemote, 0 }

func (rec *DeletedRemoteTopicRecord) appendBody(dst []byte) []byte {
	dst = append(dst, rec.TopicID[:]...)
	dst = appendString(dst, rec.Name)
	return appendBool(dst, rec.Forget)
}

func (rec *DeletedRemoteTopicRecord) readBody(r *reader, _ recordVersion) {
	rec.TopicID = r.uuid()
	rec.Name = r.string()
	rec.Forget = r.bool()
}
