package controller

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// The balancer needs sizes, which are not in the metadata. The controller asks for them with a
// tagged field of a heartbeat response, and the broker sends them with its next heartbeat.
const usageTag = 10_004

// uploadedTag carries Usage.Uploaded, in the encoding of Usage.Sizes.
const uploadedTag = 10_036

const (
	// usageInterval is how often a broker is asked when no plan is waiting.
	usageInterval = 5 * time.Minute
	// usageMaxAge is how old sizes may be for a plan.
	usageMaxAge = 5 * time.Second
	// usagePatience is how long a plan waits for a broker that does not report.
	usagePatience = 5 * time.Second
)

// PartitionID names a partition by its topic's id.
type PartitionID struct {
	Topic     ids.TopicID
	Partition int32
}

// Usage is what a broker has on its disks.
type Usage struct {
	// FreeBytes is the usable space of the log directories that take replicas, or -1 if that is not known.
	FreeBytes int64
	// Sizes has the bytes of the replicas that are not empty.
	Sizes map[PartitionID]int64
	// Uploaded has the part of each size that is in tiered storage, which a new replica does not copy.
	Uploaded map[PartitionID]int64
	// Disks is empty from a broker of an earlier release.
	Disks []balance.DiskOffer
}

// UsageWanted reports whether the controller asks for the broker's Usage.
func UsageWanted(resp *kmsg.BrokerHeartbeatResponse) bool {
	return taggedBytes(&resp.UnknownTags, usageTag) != nil
}

// SetUsage adds u to a heartbeat.
func SetUsage(req *kmsg.BrokerHeartbeatRequest, u Usage) {
	req.UnknownTags.Set(usageTag, appendSizes(kbin.AppendInt64(nil, u.FreeBytes), u.Sizes))
	if len(u.Disks) > 0 {
		balance.OffersField.Set(&req.UnknownTags, u.Disks)
	}
	if len(u.Uploaded) > 0 {
		req.UnknownTags.Set(uploadedTag, appendSizes(nil, u.Uploaded))
	}
}

func appendSizes(data []byte, sizes map[PartitionID]int64) []byte {
	for id, size := range sizes {
		data = kbin.AppendVarlong(kbin.AppendVarint(kbin.AppendUuid(data, id.Topic), id.Partition), size)
	}
	return data
}

func readSizes(r *kbin.Reader) map[PartitionID]int64 {
	sizes := map[PartitionID]int64{}
	for r.Ok() && len(r.Src) > 0 {
		id := PartitionID{r.Uuid(), r.Varint()}
		sizes[id] = max(r.Varlong(), 0)
	}
	return sizes
}

// usageOf returns the Usage in a heartbeat, if it has a valid one.
func usageOf(req *kmsg.BrokerHeartbeatRequest) (Usage, bool) {
	data := taggedBytes(&req.UnknownTags, usageTag)
	if data == nil {
		return Usage{}, false
	}
	r := kbin.Reader{Src: data}
	uploaded := kbin.Reader{Src: taggedBytes(&req.UnknownTags, uploadedTag)}
	u := Usage{FreeBytes: r.Int64(), Sizes: readSizes(&r), Uploaded: readSizes(&uploaded)}
	if disks, _ := balance.OffersField.Get(&req.UnknownTags); disks != nil { // nil if it is not valid
		u.Disks = *disks
	}
	return u, r.Ok() && uploaded.Ok()
}

func taggedBytes(tags *kmsg.Tags, tag uint32) (value []byte) {
	tags.Each(func(key uint32, data []byte) {
		if key == tag {
			value = data
		}
	})
	return value
}

// exchangeUsage takes the Usage of a heartbeat, and asks for the next if one is due.
func (c *Core) exchangeUsage(s *session, req *kmsg.BrokerHeartbeatRequest, resp *kmsg.BrokerHeartbeatResponse, now time.Time) {
	c.exchangePressure(s, req, resp)
	if u, ok := usageOf(req); ok {
		s.usage, s.reported, s.asked = u, now, time.Time{}
	}
	if c.pending.CanGrow() && (!s.asked.IsZero() || now.Sub(s.reported) >= usageInterval) {
		resp.UnknownTags.Set(usageTag, []byte{1})
	}
}

// UsageReady reports whether a plan can be made now. If not, it has the brokers asked for their
// sizes, and is called again.
func (c *Core) UsageReady(now time.Time) bool {
	ready := true
	for b := range c.pending.Brokers() {
		if s := c.session(b.ID, now); b.Active() && now.Sub(s.reported) > usageMaxAge {
			if s.asked.IsZero() {
				s.asked = now
			}
			ready = ready && now.Sub(s.asked) >= usagePatience
		}
	}
	return ready
}

// sizeOn returns the bytes that a broker has reported for a partition.
func (c *Core) sizeOn(id ids.NodeID, at located) int64 {
	if s := c.sessions[id]; s != nil {
		return s.usage.Sizes[at.id()]
	}
	return 0
}

// sizeOf returns the bytes of the largest replica of a partition.
func (c *Core) sizeOf(at located) (size int64) {
	for _, id := range at.p.Replicas {
		size = max(size, c.sizeOn(id, at))
	}
	return size
}

// bytesToCopy returns how much a new replica of a partition fetches from the leader. Plans use sizeOf
// instead, because the replica will grow to that size.
func (c *Core) bytesToCopy(at located) (size int64) {
	for _, id := range at.p.Replicas {
		if s := c.sessions[id]; s != nil {
			size = max(size, c.sizeOn(id, at)-s.usage.Uploaded[at.id()])
		}
	}
	return size
}

// room is how many bytes each broker can still be sent.
type room map[ids.NodeID]int64

// roomLeft returns nine tenths of each broker's free space, less what existing moves will copy.
func (c *Core) roomLeft() room {
	left := room{}
	for b := range c.pending.Brokers() {
		switch s := c.sessions[b.ID]; {
		case b.WithoutRoom():
			left[b.ID] = -1
		case s == nil || s.reported.IsZero() || s.usage.FreeBytes < 0:
			left[b.ID] = math.MaxInt64
		default:
			left[b.ID] = s.usage.FreeBytes / 10 * 9
		}
	}
	for at := range c.moves {
		for _, id := range metadata.Except(at.p.Move.Target, at.p.Move.Original) {
			left[id] -= c.sizeOf(at) - c.sizeOn(id, at)
		}
	}
	return left
}
