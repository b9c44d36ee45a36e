package handler

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Fetch: v4-v18
//
//	v5 log start offset; v7 sessions (KIP-227); v9 leader epoch (KIP-320); v11 rack (KIP-392);
//	v12 flexible, diverging epoch (KIP-595); v13 topic ids (KIP-516); v15 replica state (KIP-903);
//	v16 node endpoints (KIP-951); v17 directory id (KIP-853); v18 follower high watermark (KIP-1166)
//
// A fetch reads only the partitions that may have something to return. The first request of a
// session reads all of them. Later ones read those that the session's Watch has marked, that the
// request updates, or that did not fit in the last response.
//
// A follower's fetch is served only on a connection that is authenticated as that node. Replica id
// -2, Kafka's debug consumer, is served like a consumer, but by followers too, since it is used to
// compare replicas.
//
// A consumer that names its rack may be redirected to a follower there: see fetch_rack.go.
func init() {
	register(API{
		Key: kmsg.Fetch, Min: 4, Max: 18, serve: fetch,
		Rights: "Read on each topic, also for the debug reader; only nodes can fetch as replicas",
	})
}

const (
	noReplica    int32 = -1
	debugReplica int32 = -2
)

func fetch(h *Handlers, x *server.Exchange) {
	var req kmsg.FetchRequest
	if !decode(x, &req) {
		return
	}
	follower, followerErr := followerOf(h, x, &req)
	allowed := beginFetch(x)
	if allowed.throttleMillis > 0 {
		throttleFetch(h, x, &req, allowed.throttleMillis)
		return
	}
	req.MaxBytes = min(req.MaxBytes, allowed.maxBytes)
	s, err := h.sessions.open(h, x.Conn, &req, follower)
	if err != nil {
		rejectFetch(x, err)
		return
	}
	c := fetchCalls.Get().(*fetchCall)
	c.begin(h, x, s, &req)
	if followerErr != nil {
		c.requestErr = followerErr
	}
	c.run()
	c.reply(allowed)
	h.sessions.done(s)
	c.recycle()
}

// rejectFetch responds with a top-level error.
func rejectFetch(x *server.Exchange, err error) {
	body := wire.AppendFetchResponse(x.Buffer(), x.Version, 0, code(err), 0, 0)
	x.RecordError(code(err))
	x.ReplyBody(wire.AppendFetchResponseEnd(body, x.Version, nil), nil)
}

// A fetchCall holds the state of one fetch request, from its first read to its response. It runs
// entirely on the connection's goroutine, and blocks there while it waits for min.bytes. Calls are
// pooled. Java: DelayedFetch.
type fetchCall struct {
	h       *Handlers
	x       *server.Exchange
	s       *fetchSession
	version int16

	maxBytes, minBytes int
	wait               time.Duration
	brokerEpoch        int64 // of a follower
	readCommitted      bool  // isolation level read_committed
	anyReplica         bool  // the debug consumer
	requestErr         error // if set, every partition fails with it
	topCode            int16 // the top-level error code
	rack               rackRoute

	results       []fetchResult // in the order of the session's queue
	bytes         int           // of all results
	ready         int           // the bytes that count toward minBytes
	urgent        bool          // a result must be returned without waiting for minBytes
	throttleDelay time.Duration // until a throttle may release withheld records, or 0
	changed       []int32       // scratch space for Watch.Take
	parts         []server.Part
	hints         leaderHints
	retry         metadataRetry
	grants        *grants // of the connection
}

type fetchResult struct {
	p       *sessionPartition
	res     partition.FetchResult
	err     error
	unknown bool // err means that the partition was not found, or access was denied

	redirected  bool // the consumer should fetch from readReplica instead
	readReplica ids.NodeID
}

var fetchCalls = sync.Pool{New: func() any { return &fetchCall{} }}

func (c *fetchCall) begin(h *Handlers, x *server.Exchange, s *fetchSession, req *kmsg.FetchRequest) {
	c.h = h
	c.x = x
	c.s = s
	c.version = x.Version
	c.grants = h.grants(x)
	c.maxBytes = int(req.MaxBytes)
	c.brokerEpoch = req.ReplicaState.Epoch
	if s.follower == ids.NoNode {
		c.maxBytes = min(c.maxBytes, int(h.Config().FetchMaxBytes))
	}
	c.minBytes = min(int(req.MinBytes), c.maxBytes)
	c.wait = time.Duration(req.MaxWaitMillis) * time.Millisecond
	if idleMax := h.Config().ConnectionsMaxIdle; idleMax > 0 {
		c.wait = min(c.wait, idleMax) // a disconnect goes unnoticed during the wait
	}
	c.readCommitted = req.IsolationLevel == readCommitted
	c.anyReplica = replicaOf(req) == debugReplica
	c.requestErr = nil
	c.topCode = 0
	c.rack = h.routeByRack(x, req.Rack)
	if req.IsolationLevel != readUncommitted && req.IsolationLevel != readCommitted {
		c.requestErr = fmt.Errorf("unknown isolation level %d: %w", req.IsolationLevel, kerr.UnknownServerError)
		c.topCode = kerr.UnknownServerError.Code
		return
	}
}

// followerOf returns the follower that sent the request, or NoNode for a consumer, including the
// debug consumer. If the connection is not authenticated as the node that the request names, it
// returns an error for all partitions.
func followerOf(h *Handlers, x *server.Exchange, req *kmsg.FetchRequest) (ids.NodeID, error) {
	replica := replicaOf(req)
	if replica == noReplica || replica == debugReplica {
		return ids.NoNode, nil
	}
	if from, ok := x.Conn.Node(); ok && int32(from.Node) == replica {
		return from.Node, nil
	}
	if h.access(x).checkCluster(acl.ClusterAction) != nil {
		return ids.NoNode, kerr.TopicAuthorizationFailed // as in Kafka
	}
	const event = "replica fetch rejected"
	// Use one key for all replica ids, since a client can make up any number of them.
	if !h.logLimiter.Suppress(event) {
		h.Logger.Warn(event, "peer", x.Conn.RemoteAddr(), "replica", replica)
	}
	return ids.NoNode, fmt.Errorf("replica fetch for node %d on a connection that is not authenticated as that node: %w",
		replica, kerr.ClusterAuthorizationFailed)
}

// replicaOf returns the replica id that the request claims.
func replicaOf(req *kmsg.FetchRequest) int32 {
	if req.Version >= 15 {
		return req.ReplicaState.ID
	}
	return req.ReplicaID
}

// run reads until there are minBytes, a result is urgent, or the wait has expired.
func (c *fetchCall) run() {
	c.recheckWithoutLease()
	c.read()
	if c.enough() || c.wait <= 0 {
		return
	}
	release, mayWait := c.reserveWaiting()
	if !mayWait {
		return
	}
	defer release()
	if c.s.watchAll() {
		// A change between the read and the registration was not marked, so read again.
		c.release()
		c.read()
		if c.enough() {
			return
		}
	}
	stopping := c.x.Park()
	wait, newLeadership := c.maxWait()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	deadline := time.Now().Add(wait)
	for over := false; !over && !c.enough(); {
		if c.throttleDelay > 0 {
			timer.Reset(min(c.throttleDelay, time.Until(deadline)))
		}
		c.s.park(c.results)
		c.release() // a parked fetch holds no segment
		c.x.Pause()
		select {
		case <-c.s.watch.C:
		case <-timer.C:
			over = true
		case <-newLeadership:
			over = true
		case <-stopping:
			over = true
		}
		c.x.Resume()
		c.changed = c.s.watch.Take(c.changed[:0])
		c.s.enqueueKeys(c.changed)
		c.read()
	}
}

// newLeaderWait bounds the wait of a follower's fetch just after this broker has become a leader.
const newLeaderWait = 20 * time.Millisecond

// maxWait returns how long the fetch may wait, and a channel that ends the wait early.
//
// A follower has one request in flight, so it cannot add a partition that this broker has just
// started to lead until it gets a response, and nothing is committed there until it does. A new
// leadership therefore ends a follower's wait. Its next fetches wait only briefly, in case it has
// not seen the metadata change yet.
func (c *fetchCall) maxWait() (wait time.Duration, newLeadership <-chan struct{}) {
	if c.s.follower == ids.NoNode {
		return c.wait, nil
	}
	began, newLeadership := c.h.Partitions.LastBecameLeader()
	if time.Since(began) < c.wait {
		return min(c.wait, newLeaderWait), newLeadership
	}
	return c.wait, newLeadership
}

func (c *fetchCall) enough() bool { return c.urgent || c.ready >= c.minBytes }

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
		// The same goes for corrupt records, which aiokafka refetches without a delay.
		failed := r.err != nil && !unknown && !errors.Is(r.err, kerr.CorruptMessage)
		redirectedByLeader := r.redirected && c.rack.inRack != nil
		if failed || r.res.Diverging != nil || redirectedByLeader ||
			c.s.follower != ids.NoNode && c.urgentForFollower(&r) {
			c.urgent = true
		}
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
	if next < end && c.bytes+bytes > 0 {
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
	if err != nil {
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

// reply encodes the results, grouping adjacent partitions of a topic, and sends the response.
func (c *fetchCall) reply(allowed fetchQuota) {
	c.s.requeue(c.results)
	kept := c.results[:0]
	for i := range c.results {
		r := &c.results[i]
		if !c.s.incremental || r.p.mustRespond(r) {
			r.p.recordSent(r)
			kept = append(kept, *r)
		}
	}
	topics := 0
	for i := range kept {
		if i == 0 || !kept[i].p.sameTopic(kept[i-1].p) {
			topics++
		}
	}
	c.x.RecordError(c.topCode)
	body := wire.AppendFetchResponse(c.x.Buffer(), c.version, 0, c.topCode, c.s.id, topics)
	for i := 0; i < len(kept); {
		n := 1
		for i+n < len(kept) && kept[i+n].p.sameTopic(kept[i].p) {
			n++
		}
		body = wire.AppendFetchTopic(body, c.version, kept[i].p.topic, kept[i].p.topicID, n)
		for _, r := range kept[i : i+n] {
			body = c.appendPartition(body, &r)
		}
		body = wire.AppendFetchTopicEnd(body, c.version)
		i += n
	}
	allowed.charge(len(body) + c.bytes)
	c.x.ReplyBody(wire.AppendFetchResponseEnd(body, c.version, c.hints.nodes), c.parts)
}

func (c *fetchCall) appendPartition(body []byte, r *fetchResult) []byte {
	out := wire.FetchPartitionResponse{
		Partition:            r.p.partition,
		ErrorCode:            c.errorCode(r.err),
		HighWatermark:        r.res.HighWatermark,
		LastStableOffset:     r.res.LastStable,
		LogStartOffset:       r.res.LogStart,
		PreferredReadReplica: ids.NoNode,
		RecordsBytes:         r.res.Slice.Len(),
	}
	if r.err != nil {
		c.x.RecordError(out.ErrorCode)
		out.HighWatermark = -1
		out.LastStableOffset = -1
		out.LogStartOffset = -1
		if c.s.follower != ids.NoNode && out.ErrorCode == kerr.OffsetOutOfRange.Code {
			out.LogStartOffset = r.res.LogStart // where the follower restarts
		} else if out.ErrorCode == kerr.OffsetOutOfRange.Code {
			c.noteRejection(r)
		}
		if errors.Is(r.err, partition.ErrMissedTombstones) {
			out.HighWatermark = r.res.HighWatermark // signals a refetch: the leader has these offsets
		}
		if r.unknown {
			out.Aborted = []wire.AbortedTransaction{}
		}
		if out.ErrorCode == kerr.NotLeaderForPartition.Code || out.ErrorCode == kerr.FencedLeaderEpoch.Code {
			out.CurrentLeader = c.hints.leaderOf(c.h, c.x, out.ErrorCode, r.p.topic, r.p.topicID, r.p.partition)
		}
	} else if c.readCommitted {
		out.Aborted = make([]wire.AbortedTransaction, 0, len(r.res.Aborted))
		for _, a := range r.res.Aborted {
			out.Aborted = append(out.Aborted, wire.AbortedTransaction{
				ProducerID:  a.ProducerID,
				FirstOffset: a.FirstOffset,
			})
		}
	}
	if r.p.from <= max(0, r.res.LogStart) && r.err == nil && c.s.follower == ids.NoNode && (out.RecordsBytes > 0 || r.redirected) {
		c.noteFirstRecords(r)
	}
	if r.redirected && r.err == nil {
		out.PreferredReadReplica = r.readReplica
	}
	if d := r.res.Diverging; d != nil {
		out.DivergingEpoch = wire.DivergingEpoch{Known: true, Epoch: d.Epoch, EndOffset: d.End}
	}
	body = wire.AppendFetchPartition(body, c.version, &out)
	if out.RecordsBytes > 0 {
		c.countSent(r.p.part, out.RecordsBytes)
		slice := r.res.Slice // escapes to the heap, since it must live until it is sent
		c.parts = append(c.parts, server.Part{At: len(body), Source: &slice})
	}
	return wire.AppendFetchPartitionEnd(body, c.version, &out)
}

// countSent adds the records of a response to the traffic of their topic.
func (c *fetchCall) countSent(p *partition.Partition, bytes int) {
	switch {
	case p == nil: // the session has dropped its reference since the read
	case c.s.follower == ids.NoNode:
		p.Traffic().BytesOut.Add(int64(bytes))
	default:
		p.Traffic().ReplicationBytesOut.Add(int64(bytes))
	}
}

// errorCode returns the code for a partition's error. Clients before version 6 do not know
// KAFKA_STORAGE_ERROR, so they get an error that makes them look for another leader. Java:
// KafkaApis.maybeDownConvertStorageError.
func (c *fetchCall) errorCode(err error) int16 {
	if c.version < 6 && errors.Is(err, kerr.KafkaStorageError) {
		return kerr.NotLeaderForPartition.Code
	}
	return code(err)
}

// recycle returns the call to the pool. The server now owns the sources of its parts.
func (c *fetchCall) recycle() {
	clear(c.results)
	clear(c.parts)
	*c = fetchCall{
		results: c.results[:0],
		parts:   c.parts[:0],
		changed: c.changed[:0],
		hints:   leaderHints{nodes: c.hints.nodes[:0]},
	}
	fetchCalls.Put(c)
}
