package handler

import (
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
	c.failPending()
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
	remote             partition.RemoteAccess

	results       []fetchResult // in the order of the session's queue
	bytes         int           // of all results
	ready         int           // the bytes that count toward minBytes
	urgent        bool          // a result must be returned without waiting for minBytes
	pending       bool          // a result waits for the bucket; see fetch_remote.go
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
	c.remote = h.remoteAccess(x)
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
	if c.enough() || c.wait <= 0 && !c.awaitsRemote() {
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
	began := time.Now()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for over := false; !over && !c.enough(); {
		left := c.waitLeft(began, wait)
		if left <= 0 {
			return
		}
		throttled := c.throttleDelay > 0
		if throttled {
			left = min(left, c.throttleDelay)
		}
		timer.Reset(left)
		c.s.park(c.results)
		c.release() // a parked fetch holds no segment
		c.x.Pause()
		select {
		case <-c.s.watch.C:
		case <-timer.C:
			over = throttled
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

func (c *fetchCall) enough() bool { return c.urgent || c.ready >= c.minBytes && !c.awaitsRemote() }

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
