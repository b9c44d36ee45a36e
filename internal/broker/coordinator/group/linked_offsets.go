package group

import (
	"math"
	"slices"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A link makes the offsets in read-only topics follow those of its source (ADR 0068). Each offset is stored with
// who wrote it, so that the link never replaces what the group has committed in the copy.

// linkMark is byLink, or one more than the Turn of the read-only topic in which the group has committed an offset.
type linkMark int32

const (
	unmarked linkMark = 0 // the topic was writable, or was being reversed
	byLink   linkMark = -1
)

// LinkUpdate is a link's request for one group. The reply is a linkapi.GroupState.
type LinkUpdate struct {
	Group string
	linkapi.GroupUpdate
}

func turnMark(link *metadata.LinkedTopic) linkMark {
	return linkMark(link.Turn%math.MaxInt32) + 1
}

// markOfCommit returns what a group's own commit is stored with.
func (s *Shard) markOfCommit(topic string) linkMark {
	if t, ok := s.image().Topic(topic); ok && t.Link.ReadOnly() && t.Link.State != metadata.LinkReversing {
		return turnMark(t.Link)
	}
	return unmarked
}

// origin requires that c is an offset of t, and that t is read-only.
func (c *committedOffset) origin(t *metadata.Topic) linkapi.OffsetOrigin {
	switch {
	case c.mark == byLink:
		return linkapi.Followed
	case c.mark == turnMark(t.Link):
		return linkapi.Committed
	case c.topicID.IsZero():
		return linkapi.Leftover
	}
	return linkapi.Superseded
}

// follows reports whether a link has written an offset and may still change it.
func (s *Shard) follows(c *committedOffset) bool {
	if c.mark != byLink {
		return false
	}
	t, ok := s.image().TopicByID(c.topicID)
	return ok && t.Link.ReadOnly()
}

// keptForLink reports whether an offset that a link has written is too young to expire. It ages from when
// its topic became writable.
func (s *Shard) keptForLink(c *committedOffset, e *offsetExpiry) bool {
	if c.mark != byLink {
		return false
	}
	t, ok := s.image().TopicByID(c.topicID)
	return ok && t.Link != nil && (t.Link.ReadOnly() || e.nowMs-t.Link.SinceMs < e.retentionMs)
}

// linkUpdate is the decision on one LinkUpdate.
type linkUpdate struct {
	shard   *Shard
	img     *metadata.Image
	group   string
	nowMs   int64
	records offsetRecords
	again   bool
}

func (s *Shard) updateForLink(ev *event, ticket runtime.Ticket, r *LinkUpdate) {
	if s.share(r.Group) != nil || len(r.Group) > recordStringMax {
		ev.reply(ticket, linkapi.GroupState{Share: s.share(r.Group) != nil})
		return
	}
	u := linkUpdate{shard: s, img: s.image(), group: r.Group, nowMs: ev.now.UnixMilli(), records: offsetRecords{limit: s.limit() / 2}}
	state := u.state(r.Changes)
	for i := range r.Changes {
		u.change(&r.Changes[i])
	}
	for _, cut := range r.Cuts {
		u.cut(cut)
	}
	state.Again = u.again
	ev.write(u.records.list...)
	ev.reply(ticket, state)
}

func (u *linkUpdate) state(changes []linkapi.OffsetChange) (state linkapi.GroupState) {
	s := u.shard
	keys := s.pending.partitions(u.group)
	for name, partitions := range s.offsets.groups[u.group] {
		if t, ok := u.img.Topic(name); ok && t.Link.ReadOnly() {
			for partition := range partitions {
				keys = append(keys, ids.TopicPartition{Topic: name, Partition: partition})
			}
		}
	}
	slices.SortFunc(keys, ids.TopicPartition.Compare)
	topics := make(map[ids.TopicID]bool)
	for _, tp := range slices.Compact(keys) {
		if t, ok := u.img.Topic(tp.Topic); ok && t.Link.ReadOnly() {
			if o := u.offset(t, tp.Partition); o.Origin != "" {
				state.Offsets = append(state.Offsets, o)
				topics[t.ID] = true
			}
		}
	}
	for i := range changes {
		topics[changes[i].Topic] = true
	}
	for id := range topics {
		if t, ok := u.img.TopicByID(id); ok && u.reads(t) {
			state.Active = append(state.Active, id)
		}
	}
	g := s.groups[u.group]
	state.Joined = g != nil && g.protocolType() != ""
	return state
}

func (u *linkUpdate) reads(t *metadata.Topic) bool {
	g := u.shard.groups[u.group]
	return g != nil && readsTopic(g, t.Name)
}

// offset returns NoOffset without an origin if there is none. A transaction's offset counts as committed, since
// a later record would cancel it.
func (u *linkUpdate) offset(t *metadata.Topic, partition int32) linkapi.GroupOffset {
	o := linkapi.GroupOffset{Place: linkapi.Place{Topic: t.ID, Partition: partition}, Offset: ids.NoOffset}
	if pending := u.shard.pending.of(u.group, t.Name, partition); len(pending) > 0 {
		o.Offset = ids.Offset(pending[len(pending)-1].offset)
		o.Origin = linkapi.Committed
	} else if c := u.shard.offsets.get(u.group, t.Name, partition); c != nil && c.isOf(t.ID) {
		o.Offset = ids.Offset(c.offset)
		o.Metadata = []byte(c.metadata)
		o.Origin = c.origin(t)
	}
	return o
}

func (u *linkUpdate) change(c *linkapi.OffsetChange) {
	t, ok := u.img.TopicByID(c.Topic)
	if !ok || t.Link == nil || !t.Link.State.OffsetsFollow() || t.Link.Turn != c.Turn || int(c.Partition) >= len(t.Partitions) {
		u.again = true // either broker's metadata may be behind
		return
	}
	stored := u.offset(t, c.Partition)
	switch {
	case stored.Origin.Own(), u.reads(t) && !c.Last:
	case stored.Origin == linkapi.Followed && stored.Offset == c.Offset && slices.Equal(stored.Metadata, c.Metadata):
	case stored.Offset != c.Was, u.records.full(), len(c.Metadata) > recordStringMax:
		u.again = true
	case c.Offset != ids.NoOffset:
		u.store(t, c)
	case stored.Origin == linkapi.Followed:
		u.records.add(offsetTombstone(u.group, t.Name, c.Partition))
	}
}

// store leaves out the leader epoch, because those of the source mean nothing here.
func (u *linkUpdate) store(t *metadata.Topic, c *linkapi.OffsetChange) {
	key := groupPartition{u.group, ids.TopicPartition{Topic: t.Name, Partition: c.Partition}}
	next := committedOffset{
		offset:            int64(c.Offset),
		commitTimestampMs: u.nowMs,
		expireTimestampMs: noTimestamp,
		metadata:          string(c.Metadata),
		topicID:           t.ID,
		leaderEpoch:       noLeaderEpoch,
		added:             u.shard.firstAddedToCarry(key),
		mark:              byLink,
	}
	if u.shard.offsetAt(key) != nil {
		next.gaps = storeGaps(u.shard.gapsToCarry(key, &next))
	}
	for _, parked := range u.shard.park(key, t.ID) {
		u.records.add(parked)
	}
	u.records.add(offsetRecord(u.group, t.Name, c.Partition, next))
}

func (u *linkUpdate) cut(cut linkapi.Cut) {
	t, ok := u.img.TopicByID(cut.Topic)
	if !ok || t.Link == nil || t.Link.State != metadata.LinkReversing {
		u.again = true
		return
	}
	for i, at := range cut.Offsets {
		partition := int32(i)
		c := u.shard.offsets.get(u.group, t.Name, partition)
		switch {
		case u.shard.pending.has(u.group, t.Name, partition):
			u.again = true
		case c == nil || !c.isOf(t.ID) || c.offset <= int64(at):
		case u.records.full():
			u.again = true
		default:
			lowered := *c
			lowered.offset = int64(at)
			lowered.commitTimestampMs = u.nowMs
			lowered.topicID = t.ID
			lowered.leaderEpoch = noLeaderEpoch
			lowered.epochs = noEpochLimit
			u.records.add(offsetRecord(u.group, t.Name, partition, lowered))
		}
	}
}
