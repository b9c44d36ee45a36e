package handler

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// startedPartitionsMax bounds readerStarts to 8 MB.
const startedPartitionsMax = 8192

// readerStarts remembers which clients have fetched the first records of a partition, and which have asked for its
// end. That tells a group that skipped those records from one that read them. The zero value is empty.
type readerStarts struct {
	mu          sync.Mutex // a leaf
	byPartition map[partitionID][]readerStart
	swept       time.Time
}

type readerStart struct {
	wire.ReaderStart // without its age
	at               time.Time
}

func readerOf(x *server.Exchange) uint64 {
	return wire.ReaderID(x.ClientID, javaHost(x.Conn.RemoteAddr()))
}

// recordFetchAtStart remembers a consumer's fetch at the log start, served here or sent on to a follower.
func (c *fetchCall) recordFetchAtStart(r *fetchResult) {
	start := wire.ReaderStart{Reader: readerOf(c.x), Offset: int64(r.p.from), LogStart: int64(r.p.from)}
	c.h.starts.add(c.partitionOf(r), start, time.Now())
}

// noteEndAsked remembers that a client was told the end of a partition, unless that is also its start.
func (h *Handlers) noteEndAsked(x *server.Exchange, tp ids.TopicPartition, end ids.Offset) {
	p, err := h.Partitions.ByName([]byte(tp.Topic), tp.Partition)
	if err != nil {
		return
	}
	start := wire.ReaderStart{Reader: readerOf(x), Offset: int64(end), LogStart: int64(p.Log().StartOffset())}
	if start.Skips() {
		h.starts.add(partitionID{topic: p.Log().TopicID(), partition: tp.Partition}, start, time.Now())
	}
}

func (s *readerStarts) add(id partitionID, start wire.ReaderStart, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byPartition == nil {
		s.byPartition = make(map[partitionID][]readerStart)
	}
	if now.Sub(s.swept) > traceLifetime {
		maps.DeleteFunc(s.byPartition, func(_ partitionID, list []readerStart) bool { return now.Sub(list[len(list)-1].at) > traceLifetime })
		s.swept = now
	}
	list, known := s.byPartition[id]
	if !known && len(s.byPartition) >= startedPartitionsMax {
		return
	}
	if len(list) == wire.ReaderStartsMax {
		i := leastNeeded(list, start.Reader, now)
		list = slices.Delete(list, i, i+1)
	}
	s.byPartition[id] = append(list, readerStart{ReaderStart: start, at: now})
}

// leastNeeded chooses the entry that makes room for one of a reader. A monitor that keeps asking for the end
// displaces itself. Fetches go last, since a group would be reported wrongly without its fetch.
func leastNeeded(list []readerStart, reader uint64, now time.Time) int {
	if now.Sub(list[0].at) > traceLifetime {
		return 0
	}
	if i := slices.IndexFunc(list, func(s readerStart) bool { return s.Skips() && s.Reader == reader }); i >= 0 {
		return i
	}
	return max(0, slices.IndexFunc(list, readerStart.Skips))
}

func (s *readerStarts) of(id partitionID, now time.Time) (starts []wire.ReaderStart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, start := range s.byPartition[id] {
		if age := now.Sub(start.at); age <= traceLifetime {
			start.AgeMs = age.Milliseconds()
			starts = append(starts, start.ReaderStart)
		}
	}
	return starts
}
