package markers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	self     = ids.NodeID(1)
	producer = ids.ProducerID(7)
)

// fixture is the Sender and Writer of broker self, with partitions of topic "t" in memory. The test
// plays the other brokers.
type fixture struct {
	*Sender
	t      *testing.T
	local  table
	image  atomic.Pointer[metadata.Image]
	logged strings.Builder // read once Send has returned
	// respond gives the outcome of a marker on another broker. By default it is written.
	respond func(ctx context.Context, to ids.NodeID, partition int32) error

	mu       sync.Mutex
	requests map[ids.NodeID][]kmsg.WriteTxnMarkersRequestMarker
}

type table map[int32]*partition.Partition

func (t table) ByName(_ []byte, number int32) (*partition.Partition, error) {
	if p := t[number]; p != nil {
		return p, nil
	}
	return nil, kerr.UnknownTopicOrPartition
}

// newFixture has partition n led by leaders[n].
func newFixture(t *testing.T, leaders ...ids.NodeID) *fixture {
	f := &fixture{t: t, local: table{}, requests: make(map[ids.NodeID][]kmsg.WriteTxnMarkersRequestMarker)}
	f.respond = func(context.Context, ids.NodeID, int32) error { return nil }
	f.Sender = &Sender{
		Node: self, Image: f.image.Load, Remote: f.remote, Logger: slog.New(slog.NewTextHandler(&f.logged, nil)),
		Local: &Writer{Partitions: f.local, Coordinator: func(string) *runtime.Runtime { return nil }, Lease: func() bool { return true }},
	}
	for n, leader := range leaders {
		f.local[int32(n)] = f.openPartition(int32(n))
		f.local[int32(n)].SetState(ledBy(leader, 0, leader))
	}
	f.publish(leaders...)
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) openPartition(n int32) *partition.Partition {
	fsys, id := vfs.NewMem(), ids.NewUUID()
	f.must(fsys.MkdirAll("/data"))
	l, closer, err := log.OpenOne(log.OneConfig{
		FS: fsys, Dir: "/data", TopicPartition: partitionsOf(n)[0], TopicID: id, Config: log.DefaultConfig(), Logger: slog.New(slog.DiscardHandler),
	})
	f.must(err)
	f.t.Cleanup(func() { f.must(closer.Close()) })
	return partition.New(id, self, l, partition.Policy{
		Durability: partition.DurabilityFsync, MinInSyncReplicas: 1, MaxMessageBytes: 1 << 20, SegmentBytes: 1 << 30,
	})
}

func ledBy(leader ids.NodeID, epoch ids.LeaderEpoch, isr ...ids.NodeID) partition.State {
	return partition.State{Leader: leader, LeaderEpoch: epoch, PartitionEpoch: int32(epoch), Replicas: []ids.NodeID{1, 2, 3}, ISR: isr}
}

// publish changes the metadata that the Sender sees. Without leaders the topic is deleted.
func (f *fixture) publish(leaders ...ids.NodeID) {
	d, id := metadata.NewDelta(nil), ids.NewUUID()
	if len(leaders) > 0 {
		f.must(d.Replay(&metadata.TopicRecord{Name: "t", TopicID: id}))
	}
	for n, leader := range leaders {
		nodes := []ids.NodeID{1, 2, 3}
		f.must(d.Replay(&metadata.PartitionRecord{
			TopicID: id, PartitionID: int32(n), Partition: metadata.Partition{Leader: leader, Replicas: nodes, ISR: nodes},
		}))
	}
	f.image.Store(d.Apply(0, 0))
}

// remote turns a Kafka error of respond into an error code, and any other into a failed request.
func (f *fixture) remote(ctx context.Context, to ids.NodeID, req kmsg.Request) (kmsg.Response, error) {
	marker := req.(*kmsg.WriteTxnMarkersRequest).Markers[0]
	f.mu.Lock()
	f.requests[to] = append(f.requests[to], marker)
	f.mu.Unlock()
	topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: marker.Topics[0].Topic}
	for _, n := range marker.Topics[0].Partitions {
		p := kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: n}
		err := f.respond(ctx, to, n)
		if code, ok := err.(*kerr.Error); ok {
			p.ErrorCode = code.Code
		} else if err == errOmitted {
			continue
		} else if err != nil {
			return nil, err
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return &kmsg.WriteTxnMarkersResponse{
		Markers: []kmsg.WriteTxnMarkersResponseMarker{{Topics: []kmsg.WriteTxnMarkersResponseMarkerTopic{topic}}},
	}, nil
}

// errOmitted leaves a partition out of the response.
var errOmitted = errors.New("omitted")

// asked returns the partitions of each request that a broker got.
func (f *fixture) asked(node ids.NodeID) (partitions [][]int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.requests[node] {
		partitions = append(partitions, m.Topics[0].Partitions)
	}
	return partitions
}

func (f *fixture) wantAsked(node ids.NodeID, want string) {
	f.t.Helper()
	if got := fmt.Sprint(f.asked(node)); got != want {
		f.t.Errorf("broker %d was asked for the partitions %s, want %s", node, got, want)
	}
}

func partitionsOf(numbers ...int32) []ids.TopicPartition {
	return ids.AppendPartitions(nil, "t", numbers)
}

// begin opens a transaction of one record in a local partition.
func (f *fixture) begin(n int32, epoch ids.ProducerEpoch) {
	f.t.Helper()
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = producer, epoch, 0, true
	_, err := f.local[n].AppendAsLeader(b.Append(1000, nil, []byte("v")).MustBuild(), partition.AcksAll)
	f.must(err)
}

func (f *fixture) wantOffsets(n int32, stable, end ids.Offset) {
	f.t.Helper()
	if l := f.local[n].Log(); l.LastStableOffset() != stable || l.EndOffset() != end {
		f.t.Errorf("partition %d is stable to %d and ends at %d, want %d and %d", n, l.LastStableOffset(), l.EndOffset(), stable, end)
	}
}
