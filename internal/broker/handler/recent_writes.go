package handler

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// writeLifetime is how long a write is remembered.
	writeLifetime = 5 * time.Minute
	// writesMax bounds recentWrites, to 800 KB with the longest names and 250 KB with usual ones.
	writesMax = 2000
	// writerBytesMax bounds a client id and a principal.
	writerBytesMax = 128

	// A connection reports each of up to reportedMax topics once in reportInterval.
	reportInterval = time.Minute
	reportedMax    = 256
)

// recentWrites remembers which clients have written to which topics. The zero value is empty.
type recentWrites struct {
	mu      sync.Mutex
	seenMs  map[wire.Write]int64
	sweptMs int64
	cutMs   int64 // when a write was last left out
}

// reportedTopics is what a connection has told recentWrites of late. It spares all other batches the
// lock and the map.
type reportedTopics struct {
	clientID string
	sinceMs  int64
	topics   []string // sorted
	last     string   // one of them
}

// recordWrites records the topics of the batches that were appended.
func (c *produceCall) recordWrites(nowMs int64) {
	r := &stateOf(c.x.Conn).reported
	if r.clientID != c.x.ClientID || !isRecent(r.sinceMs, nowMs, reportInterval) {
		*r = reportedTopics{clientID: c.x.ClientID, sinceMs: nowMs, topics: r.topics[:0]}
	}
	for i := range c.batches {
		if b := &c.batches[i]; b.out.ErrorCode == 0 {
			if topic := b.partition.TopicPartition().Topic; topic != r.last && r.add(topic) {
				c.reportWrite(topic, nowMs)
			}
		}
	}
}

// add reports whether the topic is to be reported now.
func (r *reportedTopics) add(topic string) bool {
	r.last = topic
	i, found := slices.BinarySearch(r.topics, topic)
	if found || len(r.topics) == reportedMax {
		return false
	}
	r.topics = slices.Insert(r.topics, i, topic)
	return true
}

func (c *produceCall) reportWrite(topic string, nowMs int64) {
	if _, node := c.x.Conn.Node(); !node {
		principal := c.x.Conn.Identity().Principal.String()
		c.h.writes.add(wire.Write{Topic: topic, ClientID: wire.ClipText(c.x.ClientID, writerBytesMax), Principal: wire.ClipText(principal, writerBytesMax)}, nowMs)
	}
}

// isRecent is also false for a time far in the future, because the clock may be set back.
func isRecent(thenMs, nowMs int64, d time.Duration) bool {
	return max(nowMs-thenMs, thenMs-nowMs) < d.Milliseconds()
}

func (r *recentWrites) add(w wire.Write, nowMs int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweep(nowMs)
	if _, known := r.seenMs[w]; !known && len(r.seenMs) == writesMax {
		r.cutMs = nowMs
		return
	}
	if r.seenMs == nil {
		r.seenMs = map[wire.Write]int64{}
	}
	r.seenMs[w] = nowMs
}

// sweep forgets old writes, at most once a second.
func (r *recentWrites) sweep(nowMs int64) {
	if !isRecent(r.sweptMs, nowMs, time.Second) {
		r.sweptMs = nowMs
		maps.DeleteFunc(r.seenMs, func(_ wire.Write, seenMs int64) bool { return !isRecent(seenMs, nowMs, writeLifetime) })
	}
}

// list returns the recent writes in no order, and whether any were left out.
func (r *recentWrites) list(nowMs int64) (writes []wire.Write, cut bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweep(nowMs)
	return slices.Collect(maps.Keys(r.seenMs)), isRecent(r.cutMs, nowMs, writeLifetime)
}
