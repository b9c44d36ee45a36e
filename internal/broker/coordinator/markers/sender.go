package markers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// attemptTimeout is how long another broker has to respond, after which the leaders are looked
	// up again. It is a little more than it takes to replace a broker that hangs.
	attemptTimeout = 4 * time.Second
	// The pause between attempts doubles from backoffMin to backoffMax.
	backoffMin = 5 * time.Millisecond
	backoffMax = 500 * time.Millisecond
	// warnEvery is how often a transaction whose markers cannot be written is logged.
	warnEvery = 30 * time.Second

	requestVersion = 2
)

// Sender delivers the markers of this broker's transaction coordinator.
type Sender struct {
	Node  ids.NodeID
	Local *Writer
	// Image is the metadata as the coordinators have it. It has every topic that one of their
	// transactions wrote to, unless that topic was deleted.
	Image func() *metadata.Image
	// Remote sends a request to another broker; nil in a single-node cluster.
	Remote func(ctx context.Context, to ids.NodeID, req kmsg.Request) (kmsg.Response, error)
	// RecordOutcome has the controller keep what a partition of a retained topic cannot take as a marker.
	RecordOutcome func(context.Context, *metadata.TxnOutcomeRecord) error
	Logger        *slog.Logger
}

// Send returns when every partition of a transaction has its marker or is gone, or when ctx ends.
// epoch is the coordinator's leader epoch, by which partitions fence its predecessors.
func (s *Sender) Send(ctx context.Context, epoch ids.LeaderEpoch, t *txn.Markers) {
	m := &runtime.Marker{EpochPerTxn: t.EpochPerTxn, EndTxnMarker: record.EndTxnMarker{
		ProducerID: t.Producer.ID, ProducerEpoch: t.Producer.Epoch, Commit: t.Commit, CoordinatorEpoch: int32(epoch),
	}}
	left, warned := t.Partitions, time.Now()
	for backoff := backoffMin; ; backoff = min(2*backoff, backoffMax) {
		img := s.Image() // one for both steps, or a deletion in between would escape them
		failed := s.attempt(ctx, img, m, left)
		s.dropHopeless(t, failed)
		s.recordOutcomes(ctx, img, t, left, failed)
		if len(failed) == 0 {
			return
		}
		left = slices.SortedFunc(maps.Keys(failed), ids.TopicPartition.Compare)
		if time.Since(warned) >= warnEvery {
			warned = time.Now()
			s.Logger.Warn("cannot write the markers of a transaction; retrying. Its read_committed consumers wait until then",
				"transactional_id", t.TransactionalID, "partitions", len(left), "partition", left[0], "err", failed[left[0]])
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(backoff):
		}
	}
}

// dropHopeless gives up on partitions that have seen a later epoch of the producer, which happens
// only if the coordinator has lost records or a client has misused the producer id. They will never
// take the marker, and retrying would block the transactional id for good.
func (s *Sender) dropHopeless(t *txn.Markers, failed map[ids.TopicPartition]error) {
	for tp, err := range failed {
		if errors.Is(err, kerr.InvalidProducerEpoch) {
			s.Logger.Error("a partition rejected the marker of a transaction; check it with moldau txn ls --hanging",
				"transactional_id", t.TransactionalID, "partition", tp, "err", err)
			delete(failed, tp)
		}
	}
}

// attempt asks each leader once, and returns why markers are not known to be committed.
func (s *Sender) attempt(ctx context.Context, img *metadata.Image, m *runtime.Marker, partitions []ids.TopicPartition) map[ids.TopicPartition]error {
	var (
		mu     sync.Mutex // guards failed
		failed = make(map[ids.TopicPartition]error)
		remote sync.WaitGroup
	)
	note := func(partitions []ids.TopicPartition, errs []error) {
		mu.Lock()
		defer mu.Unlock()
		for i, err := range errs {
			if err != nil {
				failed[partitions[i]] = err
			}
		}
	}
	byLeader := groupByLeader(img, partitions)
	for leader, led := range byLeader {
		switch {
		case leader == s.Node:
		case leader == ids.NoNode || s.Remote == nil:
			note(led, repeat(kerr.LeaderNotAvailable, len(led)))
		default:
			remote.Go(func() { note(led, s.writeRemote(ctx, leader, m, led)) })
		}
	}
	if led := byLeader[s.Node]; len(led) > 0 {
		note(led, s.writeLocal(ctx, m, led))
	}
	remote.Wait()
	return failed
}

// groupByLeader groups partitions by their leaders, and leaves out those of deleted topics.
func groupByLeader(img *metadata.Image, partitions []ids.TopicPartition) map[ids.NodeID][]ids.TopicPartition {
	byLeader := make(map[ids.NodeID][]ids.TopicPartition)
	for _, tp := range partitions {
		if p, exists := img.Partition(tp); exists {
			byLeader[p.Leader] = append(byLeader[p.Leader], tp)
		}
	}
	return byLeader
}

func (s *Sender) writeLocal(ctx context.Context, m *runtime.Marker, partitions []ids.TopicPartition) []error {
	done := make(chan []error, 1)
	s.Local.Write(m, partitions, func(errs []error) { done <- errs })
	select {
	case errs := <-done:
		return errs
	case <-ctx.Done():
		return repeat(ctx.Err(), len(partitions))
	}
}

func (s *Sender) writeRemote(ctx context.Context, leader ids.NodeID, m *runtime.Marker, partitions []ids.TopicPartition) []error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	resp, err := s.Remote(ctx, leader, request(m, partitions))
	if err != nil {
		return repeat(err, len(partitions))
	}
	errs := repeat(fmt.Errorf("broker %d did not respond for the partition", leader), len(partitions))
	for _, marker := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
		for _, t := range marker.Topics {
			for _, p := range t.Partitions {
				tp := ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				if i, asked := slices.BinarySearchFunc(partitions, tp, ids.TopicPartition.Compare); asked {
					errs[i] = kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	}
	return errs
}

func request(m *runtime.Marker, partitions []ids.TopicPartition) *kmsg.WriteTxnMarkersRequest {
	marker := kmsg.NewWriteTxnMarkersRequestMarker()
	marker.ProducerID, marker.ProducerEpoch = int64(m.ProducerID), int16(m.ProducerEpoch)
	marker.Committed, marker.CoordinatorEpoch = m.Commit, m.CoordinatorEpoch
	if m.EpochPerTxn {
		marker.TransactionVersion = int8(metadata.EpochPerTxnLevel)
	}
	for topic, numbers := range ids.ByTopic(partitions) {
		marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: topic, Partitions: numbers})
	}
	return &kmsg.WriteTxnMarkersRequest{Version: requestVersion, Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}}
}

func repeat(err error, n int) []error { return slices.Repeat([]error{err}, n) }
