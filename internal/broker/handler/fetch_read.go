package handler

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// read reads the partitions in the session's queue, within the request's size limits.
//
// An unknown partition does not complete the fetch early, unless it was known at the previous read
// or the fetch has no other partitions. Apache Kafka does the same: Java consumers that use
// assign() keep fetching a deleted topic.
func (c *fetchCall) read() {
	c.results = c.results[:0]
	c.bytes = 0
	c.ready = 0
	c.urgent = len(c.s.partitions) == 0
	c.pending = false
	c.throttleDelay = 0
	c.recheckAccess()
	absent := false
	for _, p := range c.s.queue {
		r := fetchResult{p: p}
		known := p.part != nil
		r.err = c.requestErr
		if r.err == nil {
			r.err = c.readOne(&r)
		}
		if c.s.follower == ids.NoNode && c.retry.shouldRetry(c.h, c.x, r.err) {
			r.unknown = false
			r.err = c.readOne(&r)
		}
		unknown := !known && c.s.follower == ids.NoNode &&
			(errors.Is(r.err, kerr.UnknownTopicOrPartition) || errors.Is(r.err, kerr.UnknownTopicID))
		// Neither does a denied topic complete the fetch early: the client would retry in a busy
		// loop.
		unknown = unknown || c.requestErr == nil && errors.Is(r.err, kerr.TopicAuthorizationFailed)
		absent = absent || unknown
		// The same goes for corrupt records, which aiokafka refetches without a delay, and for
		// errors of the bucket, which no other leader would spare the client.
		failed := r.err != nil && !unknown && !errors.Is(r.err, kerr.CorruptMessage) && !remoteread.Failed(r.err)
		redirectedByLeader := r.redirected && c.rack.inRack != nil
		if failed || r.res.Diverging != nil || redirectedByLeader ||
			c.s.follower != ids.NoNode && c.urgentForFollower(&r) {
			c.urgent = true
		}
		c.pending = c.pending || r.res.Pending
		c.ready += c.readable(&r)
		c.bytes += r.res.Slice.Len()
		c.results = append(c.results, r)
	}
	c.urgent = c.urgent || absent && !c.s.hasLocalPartition()
}

// urgentForFollower reports whether a follower must get a result at once. Throttled records have
// already been counted, so they must not be read a second time.
func (c *fetchCall) urgentForFollower(r *fetchResult) bool {
	if r.p.startMoved(r) || r.res.Throttled && r.res.Slice.Len() > 0 {
		return true
	}
	return c.s.id != noSession && r.res.HighWatermark != r.p.sentHighWatermark && c.h.Config().Replication.RackAware
}

// readable returns how much a result counts toward minBytes. It is called before the result is
// added to c.bytes.
//
// If the partition has more records than fit, the result counts as its full size limit: a response
// ends on a batch boundary (ADR 0010), and so rarely reaches the limit. The exception is an empty
// response. The first batch always fits, so finding none means that the remaining offsets have no
// records.
func (c *fetchCall) readable(r *fetchResult) int {
	bytes := r.res.Slice.Len()
	next := r.p.from
	end := r.res.HighWatermark
	if bytes > 0 {
		next = r.res.Slice.NextOffset()
	}
	if c.readCommitted {
		end = r.res.LastStable
	}
	if next < end && c.bytes+bytes > 0 && !r.res.Pending {
		bytes = max(bytes, int(c.remainingBytes(r.p)))
	}
	return bytes
}

// readOne reads one partition. It looks the replica up first if the session has no reference to it.
func (c *fetchCall) readOne(r *fetchResult) error {
	p := r.p
	if err := c.checkRead(p); err != nil {
		r.unknown = true
		return err
	}
	if p.part == nil {
		if err := c.s.resolve(c.h, p); err != nil {
			r.unknown = true
			return err
		}
	}
	if c.s.follower != ids.NoNode {
		return c.readAsFollower(r)
	}
	req := partition.FetchRequest{
		From:             p.from,
		CurrentEpoch:     p.currentEpoch,
		LastFetchedEpoch: p.lastFetchedEpoch,
		MaxBytes:         c.remainingBytes(p),
		AtLeastOne:       c.bytes == 0,
		ReadCommitted:    c.readCommitted,
		AnyReplica:       c.anyReplica,
		FollowerLease:    c.rack.followerLease,
		Remote:           c.remote,
	}
	if c.rack.inRack != nil {
		r.readReplica = p.part.ReadReplica(p.from, c.rack.inRack)
		r.redirected = r.readReplica != ids.NoNode
		if r.redirected {
			req.MaxBytes = 0
			req.AtLeastOne = false
		}
	}
	var err error
	r.res, err = p.part.Read(&req)
	if err != nil && !remoteread.Failed(err) { // a download that is tried again wakes the fetch
		c.s.forgetReplica(p)
	}
	if c.redirectToLeader(r, err) {
		return nil
	}
	return c.h.outOfRange(err)
}

// remainingBytes returns how many bytes of a partition still fit in the response.
func (c *fetchCall) remainingBytes(p *sessionPartition) int32 {
	return int32(max(0, min(int(p.maxBytes), c.maxBytes-c.bytes)))
}

// readAsFollower reads up to the log end offset, and lets the partition record the follower's
// progress.
func (c *fetchCall) readAsFollower(r *fetchResult) error {
	p := r.p
	var err error
	r.res, err = p.part.ReadAsFollower(&partition.FollowerRead{
		Node:             c.s.follower,
		BrokerEpoch:      c.brokerEpoch,
		From:             p.from,
		Start:            p.start,
		CurrentEpoch:     p.currentEpoch,
		LastFetchedEpoch: p.lastFetchedEpoch,
		MaxBytes:         c.remainingBytes(p),
		AtLeastOne:       c.bytes == 0,
	})
	if held := r.res.ThrottleDelay; held > 0 && (c.throttleDelay == 0 || held < c.throttleDelay) {
		c.throttleDelay = held
	}
	if err != nil {
		c.s.forgetReplica(p)
	}
	return err
}

// release releases the segments that the results reference.
func (c *fetchCall) release() {
	for i := range c.results {
		c.results[i].res.Slice.Release()
	}
	clear(c.results)
	c.results = c.results[:0]
}
