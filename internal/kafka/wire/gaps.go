package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// A GapReason says why a consumer group has missed records.
type GapReason int8

// The values are stored; see docs/develop/format/consumer-offsets.md.
const (
	// GapDeleted is offsets that were deleted before the group committed them.
	GapDeleted GapReason = 1
	// GapBeyondEnd is offsets that the group had committed although the log did not have them.
	GapBeyondEnd GapReason = 2
	// GapExpired is the offsets between one that expired and the group's next commit.
	GapExpired GapReason = 3
	// GapSkipped is the first offsets of an added partition or a re-created topic, in which the group began at the end.
	GapSkipped GapReason = 4
)

func (r GapReason) String() string {
	switch r {
	case GapDeleted:
		return "deleted"
	case GapBeyondEnd:
		return "beyond_end"
	case GapExpired:
		return "expired"
	case GapSkipped:
		return "skipped"
	}
	return "unknown"
}

// A Gap is offsets of a partition that a consumer group has missed.
type Gap struct {
	Reason   GapReason
	From, To int64 // To is not included
	TimeMs   int64 // when it was found, or last grew
}

// Touches reports whether two gaps have one reason, and overlap or adjoin.
func (g Gap) Touches(other Gap) bool {
	return g.Reason == other.Reason && g.From <= other.To && other.From <= g.To
}

// PartitionGap is a Gap with its partition.
type PartitionGap struct {
	Topic     string
	Partition int32
	Gap
}

const (
	// GapsMax is the most gaps of one partition that are stored.
	GapsMax = 4
	// GroupGapsMax is the most gaps of one group in a response.
	GroupGapsMax = 1000
	// unstartedMax is the most unstarted partitions of one group in a response.
	unstartedMax = 10_000
)

func appendGap(b []byte, g Gap) []byte {
	b = kbin.AppendInt8(b, int8(g.Reason))
	b = kbin.AppendInt64(b, g.From)
	b = kbin.AppendInt64(b, g.To)
	return kbin.AppendInt64(b, g.TimeMs)
}

func readGap(r *kbin.Reader) Gap {
	return Gap{Reason: GapReason(r.Int8()), From: r.Int64(), To: r.Int64(), TimeMs: r.Int64()}
}

// EncodeGaps returns the form in which gaps are stored with a committed offset, which is empty for none.
func EncodeGaps(gaps []Gap) string {
	if len(gaps) == 0 {
		return ""
	}
	return string(appendList(newExtension(), gaps, appendGap))
}

// DecodeGaps reverses EncodeGaps. Another version or a malformed value has no gaps.
func DecodeGaps(stored string) []Gap {
	if stored == "" || stored[0] != extensionVersion {
		return nil
	}
	r := &kbin.Reader{Src: []byte(stored[1:])}
	gaps := readList(r, GapsMax, func() Gap { return readGap(r) })
	if !r.Ok() {
		return nil
	}
	return gaps
}

// AskGaps makes a ListGroups request ask for the gaps of each group.
func AskGaps(request *kmsg.Tags) { request.Set(gapsTag, newExtension()) }

// GapsAsked reports whether a request asks for gaps.
func GapsAsked(request *kmsg.Tags) bool {
	_, asked := openExtension(request, gapsTag)
	return asked
}

// AttachGaps adds the first GroupGapsMax gaps to a group of a ListGroups response.
func AttachGaps(group *kmsg.Tags, gaps []PartitionGap) {
	group.Set(gapsTag, appendList(newExtension(), gaps[:min(len(gaps), GroupGapsMax)], func(b []byte, g PartitionGap) []byte {
		b = kbin.AppendCompactString(b, g.Topic)
		b = kbin.AppendInt32(b, g.Partition)
		return appendGap(b, g.Gap)
	}))
}

// AttachedGaps returns the gaps of a listed group.
func AttachedGaps(group *kmsg.Tags) []PartitionGap {
	r, ok := openExtension(group, gapsTag)
	if !ok {
		return nil
	}
	gaps := readList(r, GroupGapsMax, func() PartitionGap {
		return PartitionGap{Topic: r.CompactString(), Partition: r.Int32(), Gap: readGap(r)}
	})
	if !r.Ok() {
		return nil
	}
	return gaps
}

// AttachUnstarted adds to a listed group the partitions that were added, or created again, since it began
// to read their topics, and in which it has no offset yet.
func AttachUnstarted(group *kmsg.Tags, partitions []ids.TopicPartition) {
	group.Set(unstartedTag, appendList(newExtension(), partitions[:min(len(partitions), unstartedMax)], func(b []byte, tp ids.TopicPartition) []byte {
		b = kbin.AppendCompactString(b, tp.Topic)
		return kbin.AppendInt32(b, tp.Partition)
	}))
}

// AttachedUnstarted returns what AttachUnstarted has added.
func AttachedUnstarted(group *kmsg.Tags) []ids.TopicPartition {
	r, ok := openExtension(group, unstartedTag)
	if !ok {
		return nil
	}
	partitions := readList(r, unstartedMax, func() ids.TopicPartition {
		return ids.TopicPartition{Topic: r.CompactString(), Partition: r.Int32()}
	})
	if !r.Ok() {
		return nil
	}
	return partitions
}
