package handler

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// traceLifetime outlasts several of the checks for which group coordinators ask.
	traceLifetime = 3 * time.Minute
	// rejectedPartitionsMax bounds rejectedFetches to 4 MB.
	rejectedPartitionsMax = 4096
)

// rejectedFetches remembers the consumers' fetches that were out of range. They are the only trace of a
// consumer that resets its position and commits past a gap. The zero value is empty.
type rejectedFetches struct {
	mu          sync.Mutex // a leaf
	byPartition map[partitionID][]rejection
	swept       time.Time
}

type partitionID struct {
	topic     ids.TopicID
	partition int32
}

type rejection struct {
	fetch wire.RejectedFetch // without its age
	at    time.Time
}

func (c *fetchCall) partitionOf(r *fetchResult) partitionID {
	id := partitionID{topic: r.p.topicID, partition: r.p.partition}
	if t, ok := c.h.Image().Topic(r.p.topic); ok && id.topic.IsZero() {
		id.topic = t.ID
	}
	return id
}

// recordRejection remembers a consumer's fetch that was out of range.
func (c *fetchCall) recordRejection(r *fetchResult) {
	fetch := wire.RejectedFetch{Offset: int64(r.p.from), Start: int64(r.res.LogStart), End: int64(r.res.HighWatermark)}
	c.h.rejected.add(c.partitionOf(r), fetch, time.Now())
}

func (f *rejectedFetches) add(id partitionID, fetch wire.RejectedFetch, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byPartition == nil {
		f.byPartition = make(map[partitionID][]rejection)
	}
	if now.Sub(f.swept) > traceLifetime {
		maps.DeleteFunc(f.byPartition, func(_ partitionID, list []rejection) bool { return now.Sub(list[len(list)-1].at) > traceLifetime })
		f.swept = now
	}
	list, known := f.byPartition[id]
	if !known && len(f.byPartition) >= rejectedPartitionsMax {
		return
	}
	// A consumer that repeats its fetch must not displace the others.
	list = slices.DeleteFunc(list, func(r rejection) bool { return r.fetch.Offset == fetch.Offset && now.Sub(r.at) < time.Second })
	if len(list) == wire.RejectedFetchesMax {
		list = slices.Delete(list, 0, 1)
	}
	f.byPartition[id] = append(list, rejection{fetch: fetch, at: now})
}

func (f *rejectedFetches) of(id partitionID, now time.Time) (fetches []wire.RejectedFetch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.byPartition[id] {
		if age := now.Sub(r.at); age <= traceLifetime {
			r.fetch.AgeMs = age.Milliseconds()
			fetches = append(fetches, r.fetch)
		}
	}
	return fetches
}
