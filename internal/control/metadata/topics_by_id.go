package metadata

import (
	"encoding/binary"

	"github.com/tidwall/btree"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// topicByID is an element of Image.topicsByID. It holds the id itself, because among many topics a
// search through keys that are strings misses the cache at each comparison.
type topicByID struct {
	high, low uint64
	topic     *Topic
}

func byTopicID(id ids.TopicID, t *Topic) topicByID {
	return topicByID{high: binary.BigEndian.Uint64(id[:]), low: binary.BigEndian.Uint64(id[8:]), topic: t}
}

func (a topicByID) less(b topicByID) bool {
	return a.high < b.high || a.high == b.high && a.low < b.low
}

// TopicByID returns the topic of that id.
func (img *Image) TopicByID(id ids.TopicID) (*Topic, bool) {
	if img.topicsByID == nil {
		return nil, false
	}
	found, ok := img.topicsByID.Get(byTopicID(id, nil))
	return found.topic, ok
}

// editByID is edit for Image.topicsByID.
func editByID(tree *btree.BTreeG[topicByID]) *btree.BTreeG[topicByID] {
	if tree == nil {
		return btree.NewBTreeGOptions(topicByID.less, btree.Options{Degree: treeDegree, NoLocks: true})
	}
	head := *tree
	return head.Copy()
}
