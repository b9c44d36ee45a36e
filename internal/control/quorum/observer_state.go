package quorum

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// observerState is an Observer's fetch logic, without I/O or a clock. nextRequest and target say
// what to send and where. handleResponse returns what to apply, and advances the state.
type observerState struct {
	self            Identity
	controllers     []ids.NodeID // tried in rotation while no leader is known; may be placeholder ids
	current         int          // the index of the controller to try
	leader          ids.NodeID   // NoNode if unknown
	leaderConfirmed bool         // leader has itself responded as the leader
	epoch           ids.LeaderEpoch
	highWatermark   ids.Offset       // from the last response
	fetched         Position         // the last entry that has been returned for applying
	partial         *partialSnapshot // the download in progress, or nil; survives a failed leader
}

// partialSnapshot is a snapshot that is being downloaded.
type partialSnapshot struct {
	Position
	content []byte
}

// fetchResult is the outcome of one response: the next entries, a complete snapshot, or neither.
type fetchResult struct {
	entries  []*raftpb.Entry
	snapshot *snapshot
	// idle is set if the node responded immediately and had nothing to offer.
	idle bool
	// leaderAddress is the leader's address from the response, or "". If the leader itself
	// responded, responder is the id under which it was contacted.
	leaderAddress string
	responder     ids.NodeID
}

// errUnusableResponse marks a failure that another controller may not have.
var errUnusableResponse = errors.New("unusable response")

func newObserverState(self Identity, controllers []ids.NodeID) *observerState {
	return &observerState{self: self, controllers: controllers, leader: ids.NoNode, epoch: ids.NoLeaderEpoch}
}

// behind reports whether committed entries remain to be fetched.
func (p *observerState) behind() bool {
	return p.partial != nil || ids.Offset(p.fetched.Index+1) < p.highWatermark
}

// target returns the node to send the next request to.
func (p *observerState) target() ids.NodeID {
	if p.leader != ids.NoNode {
		return p.leader
	}
	return p.controllers[p.current]
}

// tryNext moves on after the target has failed or given an unusable response. The controller that
// named the leader is tried once more, unless that leader never confirmed its role.
func (p *observerState) tryNext() {
	if !p.leaderConfirmed {
		p.current = (p.current + 1) % len(p.controllers)
	}
	if p.controllers[p.current] == p.leader {
		p.current = (p.current + 1) % len(p.controllers)
	}
	p.leader = ids.NoNode
	p.leaderConfirmed = false
}

// nextRequest returns the request to send to the target.
func (p *observerState) nextRequest() kmsg.Request {
	if p.partial == nil || p.leader == ids.NoNode {
		return fetchRequest(p.self, p.fetched, int32(observerFetchWait.Milliseconds()), readBytes)
	}
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.Version = FetchSnapshotVersion
	req.ReplicaID = int32(p.self.Node)
	req.MaxBytes = snapshotChunkBytes
	partition := kmsg.NewFetchSnapshotRequestTopicPartition()
	partition.CurrentLeaderEpoch = int32(p.epoch)
	partition.Position = int64(len(p.partial.content))
	partition.SnapshotID.EndOffset = int64(p.partial.Index + 1)
	partition.SnapshotID.Epoch = int32(p.partial.Term)
	req.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: metadataLog.Topic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{partition}}}
	return req
}

// fetchRequest requests the entries after a position. With a bytesMax of 0, it is a read index
// request.
func fetchRequest(self Identity, after Position, waitMs, bytesMax int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = FetchVersion
	req.ReplicaState.ID = int32(self.Node)
	req.MaxWaitMillis = waitMs
	req.MinBytes = 1
	req.MaxBytes = bytesMax
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = int64(after.Index + 1)
	partition.LastFetchedEpoch = int32(after.Term)
	partition.PartitionMaxBytes = bytesMax
	partition.ReplicaDirectoryID = self.Directory
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: metadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

// handleResponse processes the target's response. After errUnusableResponse the caller should try
// another node. Any other error is fatal.
func (p *observerState) handleResponse(resp kmsg.Response) (fetchResult, error) {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		return p.handleFetch(r)
	case *kmsg.FetchSnapshotResponse:
		n, err := p.handleSnapshot(r)
		if err != nil {
			p.partial = nil // the partial download may be the cause
		}
		return n, err
	}
	return fetchResult{}, errUnusableResponse
}

// metadataPartition returns the single partition in a response to a metadata fetch.
func metadataPartition(resp *kmsg.FetchResponse) (*kmsg.FetchResponseTopicPartition, error) {
	switch {
	case resp.ErrorCode != 0:
		return nil, fmt.Errorf("%w: %w", errUnusableResponse, kerr.ErrorForCode(resp.ErrorCode))
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return nil, fmt.Errorf("%w: it is not about the metadata log", errUnusableResponse)
	}
	return &resp.Topics[0].Partitions[0], nil
}

func (p *observerState) handleFetch(resp *kmsg.FetchResponse) (fetchResult, error) {
	a, err := metadataPartition(resp)
	if err != nil {
		return fetchResult{}, err
	}
	leader := ids.NodeID(a.CurrentLeader.LeaderID)
	epoch := ids.LeaderEpoch(a.CurrentLeader.LeaderEpoch)
	switch err := kerr.ErrorForCode(a.ErrorCode); {
	case epoch < p.epoch:
		return fetchResult{}, fmt.Errorf("%w: epoch %d is stale, the current one is %d", errUnusableResponse, epoch, p.epoch)
	case errors.Is(err, kerr.NotLeaderForPartition):
		if leader >= 0 && leader != p.target() {
			p.leader = leader
			p.epoch = epoch
			p.leaderConfirmed = false
		} else {
			p.tryNext()
		}
		return fetchResult{idle: true, leaderAddress: addressIn(resp, leader), responder: ids.NoNode}, nil
	case errors.Is(err, kerr.OffsetOutOfRange):
		return fetchResult{}, fmt.Errorf("the controllers' committed metadata ends at %d, but this broker has seen it up to %d; if they were restored from a backup, restart this broker",
			a.HighWatermark, p.fetched.Index+1)
	case err != nil:
		return fetchResult{}, fmt.Errorf("%w: %w", errUnusableResponse, err)
	case leader < 0:
		return fetchResult{}, fmt.Errorf("%w: it names no leader", errUnusableResponse)
	}
	n := fetchResult{leaderAddress: addressIn(resp, leader), responder: p.target()}
	if a.SnapshotID.EndOffset > 0 {
		id := Position{Index: uint64(a.SnapshotID.EndOffset - 1), Term: uint64(a.SnapshotID.Epoch)}
		if id.Index <= p.fetched.Index {
			return fetchResult{}, fmt.Errorf("%w: the snapshot is already applied", errUnusableResponse)
		}
		if p.partial == nil || p.partial.Position != id {
			p.partial = &partialSnapshot{Position: id}
		}
	} else if n.entries, err = readEntries(a.RecordBatches, p.fetched); err != nil {
		return fetchResult{}, fmt.Errorf("%w: %w", errUnusableResponse, err)
	}
	if p.leader == ids.NoNode {
		// The responder is the leader. Move past it, since a controller that is configured only by
		// address is known under two ids.
		p.current = (p.current + 1) % len(p.controllers)
	}
	p.leader = leader
	p.leaderConfirmed = true
	p.epoch = epoch
	p.highWatermark = ids.Offset(a.HighWatermark)
	if len(n.entries) > 0 {
		last := n.entries[len(n.entries)-1]
		p.fetched = Position{Index: last.GetIndex(), Term: last.GetTerm()}
		p.partial = nil
	}
	return n, nil
}

// addressIn returns the address that a response lists for a node, or "".
func addressIn(resp *kmsg.FetchResponse, node ids.NodeID) string {
	for _, b := range resp.Brokers {
		if ids.NodeID(b.NodeID) == node {
			return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	return ""
}

func (p *observerState) handleSnapshot(resp *kmsg.FetchSnapshotResponse) (fetchResult, error) {
	if p.partial == nil || resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return fetchResult{}, fmt.Errorf("%w: it is not about the snapshot", errUnusableResponse)
	}
	a := &resp.Topics[0].Partitions[0]
	s := p.partial
	switch err := kerr.ErrorForCode(a.ErrorCode); {
	case errors.Is(err, kerr.SnapshotNotFound): // a newer one has replaced it
		p.partial = nil
		return fetchResult{idle: true, responder: p.target()}, nil
	case err != nil:
		return fetchResult{}, fmt.Errorf("%w: %w", errUnusableResponse, err)
	case a.Size > snapshotFileBytesMax || a.Position != int64(len(s.content)) || len(a.Bytes) == 0 || a.Position+int64(len(a.Bytes)) > a.Size:
		return fetchResult{}, fmt.Errorf("%w: bytes %d to %d of %d of a snapshot, of which %d are here", errUnusableResponse, a.Position, a.Position+int64(len(a.Bytes)), a.Size, len(s.content))
	}
	s.content = slices.Grow(s.content, int(a.Size-a.Position))
	s.content = append(s.content, a.Bytes...)
	if int64(len(s.content)) < a.Size {
		return fetchResult{responder: p.target()}, nil
	}
	whole, err := decodeSnapshot(s.content)
	if err == nil && whole.Position != s.Position {
		err = fmt.Errorf("it has index %d and term %d", whole.Index, whole.Term)
	}
	if err != nil {
		return fetchResult{}, fmt.Errorf("%w: snapshot at %d: %w", errUnusableResponse, s.Index, err)
	}
	p.partial = nil
	p.fetched = s.Position
	return fetchResult{snapshot: &whole, responder: p.target()}, nil
}
