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
//	v16 node endpoints (KIP-951); v17 directory id (KIP-853); v18 high watermark of a follower (KIP-1166)
//
// A fetch reads only what may have news: everything the first time, and then what the
// session's Watch noted, what the request changes, and what the last answer had no room for.
//
// A replica is answered if its connection has proved to be that node's. -2, Kafka's debug reader, is served like a consumer,
// and by followers too: it compares replicas.
//
// A consumer that names its rack may be sent to a follower there: see fetch_rack.go.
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
	follower, refused := followerOf(h, x, &req)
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
	if refused != nil {
		c.requestErr = refused
	}
	c.run()
	c.reply(allowed)
	h.sessions.done(s)
	c.recycle()
}

// rejectFetch answers with an error of the whole request.
func rejectFetch(x *server.Exchange, err error) {
	body := wire.AppendFetchResponse(x.Buffer(), x.Version, 0, code(err), 0, 0)
	x.RecordError(code(err))
	x.ReplyBody(wire.AppendFetchResponseEnd(body, x.Version, nil), nil)
}

// fetchCall is one fetch from its first read to its answer.
type fetchCall struct {
	h       *Handlers
	x       *server.Exchange
	s       *fetchSession
	version int16

	maxBytes, minBytes int
	wait               time.Duration
	brokerEpoch        int64 // of a follower
	readCommitted      bool  // isolation level read_committed
	anyReplica         bool  // the debug reader
	requestErr         error // of every partition
	topCode            int16 // error code of the whole answer
	rack               rackRoute

	results       []fetchResult // what was read, in the order of the session's queue
	bytes         int           // of all results
	ready         int           // what counts towards minBytes
	urgent        bool          // a result that must not wait: a diverging epoch, or an error, but for damage and, beside other partitions, what no topic has
	throttleDelay time.Duration // until a throttle may release records that it withheld; 0 if none did
	changed       []int32       // scratch: keys with news
	parts         []server.Part
	hints         leaderHints
	retry         metadataRetry
	grants        *grants // of the connection
}

type fetchResult struct {
	p       *sessionPartition
	res     partition.FetchResult
	err     error
	unknown bool // err says that there is no such partition here

	redirected  bool // the consumer is to read from readReplica instead
	readReplica ids.NodeID
}

var fetchCalls = sync.Pool{New: func() any { return &fetchCall{} }}

func (c *fetchCall) begin(h *Handlers, x *server.Exchange, s *fetchSession, req *kmsg.FetchRequest) {
	c.h, c.x, c.s, c.version = h, x, s, x.Version
	c.grants = h.grants(x)
	c.maxBytes, c.brokerEpoch = int(req.MaxBytes), req.ReplicaState.Epoch
	if s.follower == ids.NoNode {
		c.maxBytes = min(c.maxBytes, int(h.Config().FetchMaxBytes))
	}
	c.minBytes = min(int(req.MinBytes), c.maxBytes)
	c.wait = time.Duration(req.MaxWaitMillis) * time.Millisecond
	if idleMax := h.Config().ConnectionsMaxIdle; idleMax > 0 {
		c.wait = min(c.wait, idleMax) // nobody notices meanwhile that the client has gone
	}
	c.readCommitted, c.anyReplica = req.IsolationLevel == readCommitted, replicaOf(req) == debugReplica
	c.requestErr, c.topCode, c.rack = nil, 0, h.routeByRack(x, req.Rack)
	if req.IsolationLevel != readUncommitted && req.IsolationLevel != readCommitted {
		c.requestErr = fmt.Errorf("unknown isolation level %d: %w", req.IsolationLevel, kerr.UnknownServerError)
		c.topCode = kerr.UnknownServerError.Code
		return
	}
}

// followerOf returns the replica that fetches, NoNode for a client, Kafka's debug reader among these. A replica is
// what the other end of the connection has proved to be: an error refuses every partition to who only says so.
func followerOf(h *Handlers, x *server.Exchange, req *kmsg.FetchRequest) (ids.NodeID, error) {
	replica := replicaOf(req)
	if replica == noReplica || replica == debugReplica {
		return ids.NoNode, nil
	}
	if from, ok := x.Conn.Node(); ok && int32(from.Node) == replica {
		return from.Node, nil
	}
	if h.access(x).checkCluster(acl.ClusterAction) != nil {
		return ids.NoNode, kerr.TopicAuthorizationFailed // Kafka's error
	}
	const refused = "replica fetch rejected"
	if !h.logLimiter.Suppress(refused) { // whoever it is: numbers are made up in no time
		h.Logger.Warn(refused, "peer", x.Conn.RemoteAddr(), "replica", replica)
	}
	return ids.NoNode, fmt.Errorf("replica fetch for node %d on a connection that is not authenticated as that node: %w", replica, kerr.ClusterAuthorizationFailed)
}

// replicaOf is who a request says that it comes from.
func replicaOf(req *kmsg.FetchRequest) int32 {
	if req.Version >= 15 {
		return req.ReplicaState.ID
	}
	return req.ReplicaID
}

// run reads until there is enough, something that cannot wait, or no time left.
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
		// What moved between the read and the registration is noted nowhere.
		c.release()
		c.read()
		if c.enough() {
			return
		}
	}
	stopping := c.x.Park()
	wait, another := c.maxWait()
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
		case <-another:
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

// newLeaderWait is how long a follower's fetch waits while there may be another partition that it has to ask for.
const newLeaderWait = 20 * time.Millisecond

// maxWait is how long the fetch waits for news. A follower has one request on its way: it can ask for a partition that
// this broker has just begun to lead only after the answer, and until it does nothing is committed there. Such a fetch is
// answered at once, and those that come before the follower has heard of its leader too do not wait long.
func (c *fetchCall) maxWait() (wait time.Duration, another <-chan struct{}) {
	if c.s.follower == ids.NoNode {
		return c.wait, nil
	}
	began, another := c.h.Partitions.LastBecameLeader()
	if time.Since(began) < c.wait {
		return min(c.wait, newLeaderWait), another
	}
	return c.wait, another
}

func (c *fetchCall) enough() bool { return c.urgent || c.ready >= c.minBytes }

// read reads the partitions in the session's queue, within the bounds of the request.
//
// What no topic has, and had not before this look, is told with the rest when that has waited, as in Apache Kafka: Java's consumers with assign()
// ask on and on for a topic that was deleted.
func (c *fetchCall) read() {
	c.results, c.bytes, c.ready, c.urgent = c.results[:0], 0, 0, len(c.s.partitions) == 0
	c.throttleDelay = 0
	c.recheckAccess()
	absent := false
	for _, p := range c.s.queue {
		r := fetchResult{p: p}
		known := p.part != nil
		if r.err = c.requestErr; r.err == nil {
			r.err = c.readOne(&r)
		}
		if c.s.follower == ids.NoNode && c.retry.shouldRetry(c.h, c.x, r.err) {
			r.unknown = false
			r.err = c.readOne(&r)
		}
		unknown := !known && c.s.follower == ids.NoNode && (errors.Is(r.err, kerr.UnknownTopicOrPartition) || errors.Is(r.err, kerr.UnknownTopicID))
		// Nor does a denied topic end the wait for the others: the client would ask in a busy loop.
		unknown = unknown || c.requestErr == nil && errors.Is(r.err, kerr.TopicAuthorizationFailed)
		absent = absent || unknown
		refused := r.err != nil && !unknown && !errors.Is(r.err, kerr.CorruptMessage) // aiokafka asks again and again for what is damaged
		if refused || r.res.Diverging != nil || r.redirected && c.rack.inRack != nil || c.s.follower != ids.NoNode && c.urgentForFollower(&r) {
			c.urgent = true
		}
		c.ready += c.readable(&r)
		c.bytes += r.res.Slice.Len()
		c.results = append(c.results, r)
	}
	c.urgent = c.urgent || absent && !c.s.hasLocalPartition()
}

// urgentForFollower reports whether a follower must get a result at once. Throttled records have been
// counted, so they must not be read a second time.
func (c *fetchCall) urgentForFollower(r *fetchResult) bool {
	if r.p.startMoved(r) || r.res.Throttled && r.res.Slice.Len() > 0 {
		return true
	}
	return c.s.id != noSession && r.res.HighWatermark != r.p.sentHighWatermark && c.h.Config().Replication.RackAware
}

// readable is what a result counts towards minBytes, before it is counted in bytes. Where more is left than may go, that is all that
// may go: an answer ends with a whole batch (ADR 0010) and hardly ever reaches its bound. The first batch always has room: where none is found for an
// empty answer there is none left, though offsets are.
func (c *fetchCall) readable(r *fetchResult) int {
	bytes, next, end := r.res.Slice.Len(), r.p.from, r.res.HighWatermark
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

// readOne reads one partition, looking it up again where this broker's replica of it has gone.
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
		if r.redirected = r.readReplica != ids.NoNode; r.redirected {
			req.MaxBytes, req.AtLeastOne = 0, false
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

// remainingBytes is how many bytes of a partition the answer still takes.
func (c *fetchCall) remainingBytes(p *sessionPartition) int32 {
	return int32(max(0, min(int(p.maxBytes), c.maxBytes-c.bytes)))
}

// readAsFollower reads for the replica that fetches, beyond the high watermark, and has the leader note how far it is.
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

// release gives back the segments of what was read.
func (c *fetchCall) release() {
	for i := range c.results {
		c.results[i].res.Slice.Release()
	}
	clear(c.results)
	c.results = c.results[:0]
}

// reply encodes the results, in runs of one topic, and sends them.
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
		out.HighWatermark, out.LastStableOffset, out.LogStartOffset = -1, -1, -1
		if c.s.follower != ids.NoNode && out.ErrorCode == kerr.OffsetOutOfRange.Code {
			out.LogStartOffset = r.res.LogStart // where the follower begins anew
		} else if out.ErrorCode == kerr.OffsetOutOfRange.Code {
			c.noteRejection(r)
		}
		if errors.Is(r.err, partition.ErrMissedTombstones) {
			out.HighWatermark = r.res.HighWatermark // tells the follower that the leader has its records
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
			out.Aborted = append(out.Aborted, wire.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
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
		slice := r.res.Slice // on the heap: it outlives this call, until it is sent
		c.parts = append(c.parts, server.Part{At: len(body), Source: &slice})
	}
	return wire.AppendFetchPartitionEnd(body, c.version, &out)
}

// countSent adds the records of a response to the traffic of their topic.
func (c *fetchCall) countSent(p *partition.Partition, bytes int) {
	switch {
	case p == nil: // the session has let go of it since the read
	case c.s.follower == ids.NoNode:
		p.Traffic().BytesOut.Add(int64(bytes))
	default:
		p.Traffic().ReplicationBytesOut.Add(int64(bytes))
	}
}

// errorCode is the code of an error of a partition. Clients before version 6 do not know KAFKA_STORAGE_ERROR; they look for
// another leader instead (Java: KafkaApis.maybeDownConvertStorageError).
func (c *fetchCall) errorCode(err error) int16 {
	if c.version < 6 && errors.Is(err, kerr.KafkaStorageError) {
		return kerr.NotLeaderForPartition.Code
	}
	return code(err)
}

// recycle returns the call to the pool. The slices of its parts belong to the server by now.
func (c *fetchCall) recycle() {
	clear(c.results)
	clear(c.parts)
	*c = fetchCall{results: c.results[:0], parts: c.parts[:0], changed: c.changed[:0], hints: leaderHints{c.hints.nodes[:0]}}
	fetchCalls.Put(c)
}
