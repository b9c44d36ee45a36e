package wire

import (
	"hash/fnv"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// logStartTag is a tagged field of a partition in a ListOffsets response to a node. See docs/develop/format/peer.md.
const logStartTag = 10_021

// The most that a leader reports of a partition.
const (
	RejectedFetchesMax = 16
	ReaderStartsMax    = 16
	takeoversMax       = 16
)

// LogStart is what a group coordinator needs from a leader to find the records that groups have missed.
type LogStart struct {
	TopicID   ids.TopicID
	Offset    int64
	Rejected  []RejectedFetch
	Takeovers []Takeover
	Readers   []ReaderStart // the oldest first
	Epochs    []EpochEnd    // the newest first
}

// A Takeover says where the leader's log ended when it began to lead in an epoch.
type Takeover struct {
	End   int64
	AgeMs int64
}

// A ReaderStart is a client's recent fetch of the first records of a partition, or its request for the end.
type ReaderStart struct {
	Reader   uint64 // see ReaderID
	Offset   int64  // that it fetched, or was told
	LogStart int64  // at that time
	AgeMs    int64
}

// Skips reports whether the client asked for the end.
func (s ReaderStart) Skips() bool { return s.Offset > s.LogStart }

// ReaderID stands for a client id and a host, which is written as in DescribeGroups.
func ReaderID(clientID, host string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(host + " " + clientID))
	return h.Sum64()
}

// A RejectedFetch is a consumer's recent fetch that got OFFSET_OUT_OF_RANGE.
type RejectedFetch struct {
	Offset     int64
	Start, End int64 // the log start offset and the high watermark at that time
	AgeMs      int64 // an age, since the clocks of two nodes need not agree
}

// AskStartOnly makes a node's ListOffsets request for the latest offsets ask for no LogStart. Each partition
// of the response then has the log start offset as its timestamp. An older leader leaves that at -1.
func AskStartOnly(request *kmsg.Tags) { request.Set(logStartTag, newExtension()) }

// StartOnlyAsked reports whether AskStartOnly was called for a request.
func StartOnlyAsked(request *kmsg.Tags) bool {
	_, asked := openExtension(request, logStartTag)
	return asked
}

// Attach adds s to a partition of a response.
func (s LogStart) Attach(partition *kmsg.Tags) {
	b := kbin.AppendUuid(newExtension(), s.TopicID)
	b = kbin.AppendInt64(b, s.Offset)
	b = appendList(b, s.Rejected, func(b []byte, f RejectedFetch) []byte {
		return appendInt64s(b, f.Offset, f.Start, f.End, f.AgeMs)
	})
	b = appendList(b, s.Takeovers, func(b []byte, t Takeover) []byte {
		return appendInt64s(b, t.End, t.AgeMs)
	})
	b = appendList(b, s.Readers, func(b []byte, r ReaderStart) []byte {
		return appendInt64s(b, int64(r.Reader), r.Offset, r.LogStart, r.AgeMs)
	})
	b = appendEpochs(b, s.Epochs)
	partition.Set(logStartTag, b)
}

func appendInt64s(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = kbin.AppendInt64(b, n)
	}
	return b
}

// AttachedLogStart returns what Attach has added to a partition, which an older leader does not.
func AttachedLogStart(partition *kmsg.Tags) (LogStart, bool) {
	r, ok := openExtension(partition, logStartTag)
	if !ok {
		return LogStart{}, false
	}
	s := LogStart{TopicID: r.Uuid(), Offset: r.Int64()}
	s.Rejected = readList(r, RejectedFetchesMax, func() RejectedFetch {
		return RejectedFetch{Offset: r.Int64(), Start: r.Int64(), End: r.Int64(), AgeMs: r.Int64()}
	})
	s.Takeovers = readList(r, takeoversMax, func() Takeover {
		return Takeover{End: r.Int64(), AgeMs: r.Int64()}
	})
	s.Readers = readList(r, ReaderStartsMax, func() ReaderStart {
		return ReaderStart{Reader: uint64(r.Int64()), Offset: r.Int64(), LogStart: r.Int64(), AgeMs: r.Int64()}
	})
	s.Epochs = readEpochs(r)
	return s, r.Ok()
}
