package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Move is a partition reassignment.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	Planned   bool    `json:"planned" doc:"By the balancer."`
	Reason    string  `json:"reason,omitempty" doc:"Set if the balancer makes it to relieve a disk."`
	Started   bool    `json:"started" doc:"False while a planned move waits its turn."`
	Blocked   string  `json:"blocked" doc:"Why it cannot make progress, or empty."`
	Bytes     int64   `json:"bytes" doc:"To copy, for all new replicas together."`
	BytesLeft int64   `json:"bytes_left" doc:"Of those."`

	// tiered is set if the sizes of the old replicas include uploaded records, which are not copied.
	tiered bool
}

func (m Move) String() string { return fmt.Sprintf("%s-%d", m.Topic, m.Partition) }

// Except returns the brokers that are not among others.
func Except(brokers, others []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return slices.Contains(others, id) })
}

// Overlap reports whether two lists have a broker in common.
func Overlap(a, b []int32) bool {
	return slices.ContainsFunc(a, func(id int32) bool { return slices.Contains(b, id) })
}

// ListReassignments returns the moves that have started, as Kafka's protocol shows them.
func ListReassignments(ctx context.Context, broker kmsg.Requestor, timeout time.Duration) ([]Move, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = int32(timeout.Milliseconds())
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	var moves []Move
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moves = append(moves, Move{Topic: t.Topic, Partition: p.Partition, Started: true,
				From: Except(p.Replicas, p.AddingReplicas), To: Except(p.Replicas, p.RemovingReplicas)})
		}
	}
	slices.SortFunc(moves, func(a, b Move) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return moves, ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

// Additions holds the replicas that moves are adding.
type Additions map[ids.TopicPartition][]int32

// Of returns the replicas that are being added to a partition.
func (a Additions) Of(topic string, partition int32) []int32 {
	return a[ids.TopicPartition{Topic: topic, Partition: partition}]
}

// AdditionsPatience returns how long a broker may wait for the controller to list the moves: a tenth of
// the time that is left, and at least a second. The commands that show moves must also work, and
// promptly, when there is no controller.
func AdditionsPatience(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return time.Second
	}
	return max(time.Second, time.Until(deadline)/10)
}

// ListAdditions returns the replicas that moves are adding, or none if the broker cannot say. It
// lists them before and after reread, so that they cover all metadata which reread fetches.
func ListAdditions(ctx context.Context, broker kmsg.Requestor, reread func()) Additions {
	patience := AdditionsPatience(ctx)
	list := func() ([]Move, error) {
		ctx, cancel := HalfTime(ctx)
		defer cancel()
		return ListReassignments(ctx, broker, patience)
	}
	before, err := list()
	if err != nil {
		return nil
	}
	reread()
	after, _ := list() // the first list is nearly as good
	adding := Additions{}
	for _, m := range slices.Concat(before, after) {
		adding[ids.TopicPartition{Topic: m.Topic, Partition: m.Partition}] = Except(m.To, m.From)
	}
	return adding
}

// Established returns the replicas that are expected to be in sync: all but those that a move is
// still copying.
func Established(replicas, isr, adding []int32) []int32 {
	return Except(replicas, Except(adding, isr))
}

// OrEmpty turns nil into an empty list, so that JSON has [] and not null.
func OrEmpty(nodes []int32) []int32 {
	if nodes == nil {
		return []int32{}
	}
	return nodes
}
