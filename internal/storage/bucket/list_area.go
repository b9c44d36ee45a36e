package bucket

import (
	"context"
	"encoding/hex"
	"path"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// A Stored is a segment, manifest, page or tail in a listing.
type Stored struct {
	objstore.Object
	ID ObjectID
	// Partition has only the topic if Tail is set.
	Partition Partition
	Tail      bool
}

// ListTopics calls each for the objects of all topics, or only of the given one if that is not zero, until
// it returns false. It skips objects with other names.
func (b *Bucket) ListTopics(ctx context.Context, only ids.TopicID, each func(Stored) bool) error {
	prefix := topicsDir
	if !only.IsZero() {
		prefix += topicDir(only)
	}
	return b.store.List(ctx, prefix, func(o objstore.Object) bool {
		s, ours := parseStored(o)
		return !ours || each(s)
	})
}

func parseStored(o objstore.Object) (s Stored, ok bool) {
	parts := strings.Split(o.Key, "/")
	if len(parts) < 4 {
		return Stored{}, false
	}
	// A part that does not parse gives another key, which fails the comparisons below.
	s.Object = o
	topic, _ := hex.DecodeString(parts[1])
	copy(s.Partition.Topic[:], topic)
	if name, isTail := strings.CutSuffix(path.Base(o.Key), tailSuffix); isTail {
		s.Tail = true
		err := s.ID.UnmarshalText([]byte(name))
		return s, err == nil && o.Key == TailKey(s.Partition.Topic, s.ID)
	}
	number, _ := strconv.ParseUint(parts[2], 10, 31)
	s.Partition.Number = int32(number)
	s.ID, ok = s.Partition.parseObjectKey(o.Key)
	return s, ok
}
