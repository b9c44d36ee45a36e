package bucket

import (
	"context"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// DeleteTopic deletes every object of a topic, and returns their number. It calls allowed before each
// deletion, and stops if that fails. Its memory does not grow with the number of objects.
func (b *Bucket) DeleteTopic(ctx context.Context, id ids.TopicID, allowed func() error) (deleted int, err error) {
	var keys []string
	flush := func() {
		if err != nil || len(keys) == 0 {
			return
		}
		if err = allowed(); err == nil {
			err = b.Delete(ctx, keys)
		}
		if err == nil {
			deleted += len(keys)
		}
		keys = nil
	}
	for _, prefix := range TopicPrefixes(id) {
		listErr := b.store.List(ctx, prefix, func(o objstore.Object) bool {
			keys = append(keys, o.Key)
			if len(keys) >= deleteKeysMax {
				flush()
			}
			return err == nil
		})
		if listErr != nil {
			return deleted, listErr
		}
		if flush(); err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}
