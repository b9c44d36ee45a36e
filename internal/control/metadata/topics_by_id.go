package metadata

import (
	"encoding/binary"

	"github.com/tidwall/btree"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// topicByID is an element of topicsByID. It holds the id itself, because among many topics a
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

type idTree = btree.BTreeG[topicByID]

// topicsByID holds an *idTree, or nil before the first topic. It hides the tree from the packages
// that import this one, as package ordered explains.
type topicsByID struct{ tree any }

// TopicByID returns the topic of that id.
func (img *Image) TopicByID(id ids.TopicID) (*Topic, bool) { return img.topicsByID.get(id) }

//go:noinline
func (t topicsByID) get(id ids.TopicID) (*Topic, bool) {
	tree, ok := t.tree.(*idTree)
	if !ok {
		return nil, false
	}
	found, ok := tree.Get(byTopicID(id, nil))
	return found.topic, ok
}

// copy returns an index that set and delete may change. It only reads t.
//
//go:noinline
func (t topicsByID) copy() topicsByID {
	tree, ok := t.tree.(*idTree)
	if !ok {
		return topicsByID{tree: btree.NewBTreeGOptions(topicByID.less, btree.Options{Degree: 16, NoLocks: true})}
	}
	head := *tree // Copy writes to its receiver
	return topicsByID{tree: head.Copy()}
}

//go:noinline
func (t topicsByID) set(topic *Topic) { t.tree.(*idTree).Set(byTopicID(topic.ID, topic)) }

//go:noinline
func (t topicsByID) delete(id ids.TopicID) { t.tree.(*idTree).Delete(byTopicID(id, nil)) }
