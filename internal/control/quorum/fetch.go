package quorum

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// FetchVersion and FetchSnapshotVersion are the request versions that observers use.
	FetchVersion         = 17
	FetchSnapshotVersion = 1

	fetchWaitMax       = 5 * time.Second
	snapshotChunkBytes = 1 << 20
)

// Fetch handles an observer's request for the metadata log. The leader responds with committed
// batches from the fetch offset, waiting up to MaxWaitMillis for some. If its log starts after that
// offset, it responds with the id of a snapshot instead. Other nodes respond with the current
// leader. Java: KafkaRaftClient.handleFetchRequest.
//
// A request for zero bytes is a read index request: the high watermark in the response covers
// everything that was committed when the request arrived.
func (n *Node) Fetch(ctx context.Context, who Identity, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	if len(req.Topics) != 1 || req.Topics[0].TopicID != metadataTopicID || len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0 {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	partition := &req.Topics[0].Partitions[0]
	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(max(req.MaxWaitMillis, 0))*time.Millisecond, fetchWaitMax))
	defer cancel()
	n.recordObserver(who, ids.Offset(partition.FetchOffset), time.Now())
	p := kmsg.NewFetchResponseTopicPartition()
	var s Status
	var err error
	if partition.PartitionMaxBytes == 0 {
		if err = n.ReadIndex(ctx); err != nil {
			err = kerr.NotLeaderForPartition
		}
		s = n.Status()
	} else {
		s, err = n.fetch(ctx, partition, &p)
	}
	if err != nil {
		p.ErrorCode = codeOf(err)
	}
	p.HighWatermark = int64(s.HighWatermark)
	p.LastStableOffset = int64(s.HighWatermark)
	p.LogStartOffset = int64(s.LogStart)
	p.CurrentLeader.LeaderID = int32(s.Leader)
	p.CurrentLeader.LeaderEpoch = int32(s.Epoch)
	resp.Topics = []kmsg.FetchResponseTopic{{TopicID: metadataTopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	if host, port, ok := endpoint(s.LeaderAddress); ok && s.Leader != ids.NoNode {
		resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: int32(s.Leader), Host: host, Port: port}}
	}
	return resp
}

func endpoint(address string) (host string, port int32, ok bool) {
	host, text, err := net.SplitHostPort(address)
	n, portErr := strconv.ParseUint(text, 10, 16)
	return host, int32(n), err == nil && portErr == nil
}

func codeOf(err error) int16 {
	if known := (*kerr.Error)(nil); errors.As(err, &known) {
		return known.Code
	}
	return kerr.KafkaStorageError.Code
}

// fetch fills p with the requested batches or a snapshot id, and returns the status that it used.
func (n *Node) fetch(ctx context.Context, partition *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition) (Status, error) {
	from := ids.Offset(partition.FetchOffset)
	s := n.awaitCommit(ctx, from)
	switch {
	case s.Leader != n.cfg.NodeID:
		return s, kerr.NotLeaderForPartition
	case from < 1 || from > s.HighWatermark:
		return s, kerr.OffsetOutOfRange
	case from == s.HighWatermark:
		return s, nil
	}
	for {
		r := n.committedView()
		if r.inSnapshotOnly(uint64(from)) {
			p.SnapshotID.EndOffset = int64(r.lastSnapshot.Index + 1)
			p.SnapshotID.Epoch = int32(r.lastSnapshot.Term)
			return s, nil
		}
		batches, err := r.batches(uint64(from), min(partition.PartitionMaxBytes, readBytes))
		if err == nil {
			p.RecordBatches = batches
			return s, nil
		}
		// A new snapshot may have replaced the requested entries; retry if the view has changed.
		if !errors.Is(err, kerr.OffsetOutOfRange) || n.committedView() == r {
			n.cfg.Logger.Error("cannot read committed metadata for another node", "error", err)
			return s, kerr.KafkaStorageError
		}
	}
}

// awaitCommit waits until the high watermark differs from at, this node is not the leader, or ctx
// is done.
func (n *Node) awaitCommit(ctx context.Context, at ids.Offset) Status {
	for {
		s, moved := n.watch()
		if s.Leader != n.cfg.NodeID || s.HighWatermark != at {
			return s
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return s
		}
	}
}

// FetchSnapshot responds with a chunk of a snapshot that Fetch has named (KIP-630).
func (n *Node) FetchSnapshot(req *kmsg.FetchSnapshotRequest) *kmsg.FetchSnapshotResponse {
	resp := kmsg.NewPtrFetchSnapshotResponse()
	if len(req.Topics) != 1 || req.Topics[0].Topic != metadataLog.Topic || len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0 {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	partition := &req.Topics[0].Partitions[0]
	p := kmsg.NewFetchSnapshotResponseTopicPartition()
	p.SnapshotID.EndOffset = partition.SnapshotID.EndOffset
	p.SnapshotID.Epoch = partition.SnapshotID.Epoch
	p.Position = partition.Position
	var err error
	if p.Size, p.Bytes, err = n.readSnapshotPart(Position{Index: uint64(partition.SnapshotID.EndOffset - 1), Term: uint64(partition.SnapshotID.Epoch)}, partition.Position, req.MaxBytes); err != nil {
		p.ErrorCode = codeOf(err)
	}
	resp.Topics = []kmsg.FetchSnapshotResponseTopic{{Topic: metadataLog.Topic, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{p}}}
	return resp
}

// readSnapshotPart returns the size of a snapshot file and a chunk that starts at byte from.
func (n *Node) readSnapshotPart(id Position, from int64, bytesMax int32) (size int64, part []byte, err error) {
	r := n.committedView()
	f, err := r.fs.Open(filepath.Join(r.dir, snapshotName(id)))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, nil, kerr.SnapshotNotFound
	case err != nil:
		return 0, nil, err
	}
	defer f.Close()
	if size, err = f.Size(); err != nil {
		return 0, nil, err
	}
	if from < 0 || from >= size {
		return size, nil, kerr.PositionOutOfRange
	}
	part = make([]byte, min(size-from, int64(max(bytesMax, 0)), snapshotChunkBytes))
	if _, err := f.ReadAt(part, from); err != nil {
		return size, nil, err
	}
	return size, part, nil
}
