package linkapi

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// GroupUpdateField is of a group in an OffsetFetch request, and GroupStateField of that group in the response.
// Only nodes of the cluster may send it.
const (
	GroupUpdateField tagged.Field[GroupUpdate] = 10_220
	GroupStateField  tagged.Field[GroupState]  = 10_220
)

// Place is a partition of this cluster.
type Place struct {
	Topic     ids.TopicID `json:"topic"`
	Partition int32       `json:"partition"`
}

// GroupUpdate is what a link asks of a group's coordinator. The zero value only asks for the GroupState.
type GroupUpdate struct {
	Changes []OffsetChange `json:"changes,omitempty"`
	// Cuts lowers the group's offsets that are above these, in topics that are being reversed.
	Cuts []Cut `json:"cuts,omitempty"`
}

// OffsetChange stores the source's offset, unless the group has its own or the topic no longer follows.
type OffsetChange struct {
	Place
	Turn int64 `json:"turn"` // of the topic
	// Was is the offset that was stored before the source was read, or NoOffset. It keeps an earlier reading
	// from replacing a later one.
	Was      ids.Offset `json:"was"`
	Offset   ids.Offset `json:"offset"` // NoOffset deletes
	Metadata []byte     `json:"metadata,omitempty"`
	// Last is set if the change is for members that are about to begin there. Others are not made while
	// members read the topic.
	Last bool `json:"last,omitempty"`
}

// Cut is where each partition of a topic is cut.
type Cut struct {
	Topic   ids.TopicID  `json:"topic"`
	Offsets []ids.Offset `json:"offsets"`
}

// GroupState is what a group has in read-only topics, before an update.
type GroupState struct {
	Offsets []GroupOffset `json:"offsets,omitempty"`
	// Active has the topics of Offsets and of the update that members read.
	Active []ids.TopicID `json:"active,omitempty"`
	// Joined is set if the group has had members here, and Share if it is a share group.
	Joined bool `json:"joined,omitempty"`
	Share  bool `json:"share,omitempty"`
	// Again is set if a part of the update was not made, but may be when it is decided anew.
	Again bool `json:"again,omitempty"`
}

// GroupOffset is a committed offset.
type GroupOffset struct {
	Place
	Offset   ids.Offset   `json:"offset"`
	Metadata []byte       `json:"metadata,omitempty"`
	Origin   OffsetOrigin `json:"origin"`
}

// OffsetOrigin says who has committed an offset.
type OffsetOrigin string

// The origins of an offset.
const (
	Followed   OffsetOrigin = "followed"   // a link
	Superseded OffsetOrigin = "superseded" // the group, before the topic was reversed
	Committed  OffsetOrigin = "committed"  // the group, in the copy
	Leftover   OffsetOrigin = "leftover"   // the group, perhaps in an earlier topic of the name
)

// Own reports whether a link must leave the offset as it is.
func (o OffsetOrigin) Own() bool { return o == Committed || o == Leftover }
