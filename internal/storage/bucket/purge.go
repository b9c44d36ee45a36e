package bucket

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// purge is the document that says that a topic's records were erased from all restore points.
type purge struct {
	Topic ids.TopicID `json:"topicId"`
}

func purgeKey(topic ids.TopicID) string {
	return purgesDir + strings.TrimSuffix(topicDir(topic), "/") + ".json"
}

// MarkPurged records that a topic's objects are deleted on purpose. It must precede their deletion.
func (b *Bucket) MarkPurged(ctx context.Context, topic ids.TopicID) error {
	err := b.In(Backup).store.Create(ctx, purgeKey(topic), encodeDocument(kindPurge, purge{Topic: topic}))
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// Purged returns a function that reports whether a topic has been marked as purged.
func (b *Bucket) Purged(ctx context.Context) (func(ids.TopicID) bool, error) {
	keys := map[string]bool{}
	err := b.In(Backup).store.List(ctx, purgesDir, func(o objstore.Object) bool {
		keys[o.Key] = true
		return true
	})
	return func(topic ids.TopicID) bool { return keys[purgeKey(topic)] }, err
}
