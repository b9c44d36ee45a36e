package bucket

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// An Inventory checks that segments have their objects, with one listing for each topic that has any of
// them. It keeps these listings, and is not safe for concurrent use.
type Inventory struct {
	bucket *Bucket
	listed map[topicHome]map[string]objstore.Object
}

type topicHome struct {
	area  *Bucket
	topic ids.TopicID
}

// Inventory returns an inventory that has listed nothing yet.
func (b *Bucket) Inventory() *Inventory {
	return &Inventory{bucket: b, listed: map[topicHome]map[string]objstore.Object{}}
}

// Check returns an error if the object of a segment of p is missing, cut short or archived.
func (v *Inventory) Check(ctx context.Context, p Partition, s Segment) error {
	if s.Lost {
		return errUnlisted(s)
	}
	area, p, err := v.bucket.Home(p, s)
	if err != nil {
		return err
	}
	objects, err := v.list(ctx, topicHome{area: area, topic: p.Topic})
	if err != nil {
		return err
	}
	key := p.SegmentKey(s)
	switch o, found := objects[key]; {
	case !found:
		return fmt.Errorf("%s: %w", key, fs.ErrNotExist)
	case o.Archived:
		return fmt.Errorf("%s: %w", key, objstore.ErrArchived)
	case o.Size < s.ObjectBytes(): // an encrypted one is larger
		return fmt.Errorf("%s: %w", key, objstore.ErrSize)
	}
	return nil
}

func (v *Inventory) list(ctx context.Context, home topicHome) (map[string]objstore.Object, error) {
	if objects, done := v.listed[home]; done {
		return objects, nil
	}
	objects := map[string]objstore.Object{}
	err := home.area.store.List(ctx, topicsDir+topicDir(home.topic), func(o objstore.Object) bool {
		objects[o.Key] = o
		return true
	})
	if err == nil {
		v.listed[home] = objects
	}
	return objects, err
}
