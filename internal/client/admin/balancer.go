package admin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/balance"
)

var errNoBalancer = errors.New("the cluster has no balancer, so it is Apache Kafka or an older release of Moldau; " +
	"upgrade it, or place replicas yourself with moldau partition move")

// ConvertIDs converts node ids between the types of the protocol and of the balancer.
func ConvertIDs[To, From ~int32](from []From) []To {
	to := make([]To, len(from))
	for i, id := range from {
		to[i] = To(id)
	}
	return to
}

// CommandBalancer sends a command to the balancer, and returns the moves that there are after it.
func CommandBalancer(ctx context.Context, broker kmsg.Requestor, cmd balance.Command, timeout time.Duration) (moves []Move, draining []int32, err error) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = int32(timeout.Milliseconds())
	balance.Attach(&req.UnknownTags, cmd)
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, nil, err
	}
	report, err := balance.Attached[balance.Report](&resp.UnknownTags)
	if err != nil || report == nil {
		return nil, nil, cmp.Or(err, errNoBalancer)
	}
	for _, r := range report.Moves {
		from, to := ConvertIDs[int32](r.From), ConvertIDs[int32](r.To)
		bytes := r.Bytes * int64(len(Except(to, from)))
		moves = append(moves, Move{Topic: r.Topic, Partition: r.Partition, From: from, To: to, Reason: string(r.Reason),
			Planned: r.Planned, Started: r.Started, Blocked: r.Blocked, Bytes: bytes, BytesLeft: bytes, tiered: r.Tiered})
	}
	return moves, ConvertIDs[int32](report.Draining), nil
}

// ListMoves returns the unfinished moves. Without a balancer, or without Alter on the cluster, which
// the balancer requires, it returns only those that have started.
func ListMoves(ctx context.Context, broker kmsg.Requestor, timeout time.Duration) ([]Move, error) {
	moves, _, err := CommandBalancer(ctx, broker, balance.Command{Action: balance.Status}, timeout)
	if errors.Is(err, errNoBalancer) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return ListReassignments(ctx, broker, timeout)
	}
	return moves, err
}

// measurePatience bounds the wait for the sizes of replicas, which are only for display.
const measurePatience = 2 * time.Second

// MeasureMoves updates the bytes of the started moves from the sizes of their replicas. A move keeps
// its figures if none of its old replicas is on a broker that responds.
func MeasureMoves(ctx context.Context, client *kgo.Client, moves []Move) {
	var started kadm.TopicsSet
	for _, mv := range moves {
		if mv.Started {
			started.Add(mv.Topic, mv.Partition)
		}
	}
	if len(started) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, measurePatience)
	defer cancel()
	dirs, _ := kadm.NewClient(client).DescribeAllLogDirs(ctx, started) // has the brokers that responded
	for i := range moves {
		setSizes(&moves[i], dirs)
	}
}

func setSizes(m *Move, dirs kadm.DescribedAllLogDirs) {
	size := int64(-1)
	for _, id := range m.From {
		if p, ok := dirs[id].LookupPartition(m.Topic, m.Partition); ok {
			size = max(size, p.Size)
		}
	}
	if size < 0 {
		return
	}
	added := Except(m.To, m.From)
	if m.tiered && len(added) > 0 {
		size = min(size, m.Bytes/int64(len(added)))
	}
	m.Bytes, m.BytesLeft = 0, 0
	for _, id := range added {
		copied, _ := dirs[id].LookupPartition(m.Topic, m.Partition)
		m.Bytes += size
		m.BytesLeft += max(0, size-copied.Size)
	}
}
