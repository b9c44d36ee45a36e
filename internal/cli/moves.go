package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/balance"
	"github.com/moldau/moldau/internal/ids"
)

// move is a partition reassignment, and one element of partition moves -o json.
type move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	Planned   bool    `json:"planned"`    // by the balancer
	Started   bool    `json:"started"`    // false while a planned move waits its turn
	Blocked   string  `json:"blocked"`    // why it cannot make progress, or ""
	Bytes     int64   `json:"bytes"`      // to copy, for all new replicas together
	BytesLeft int64   `json:"bytes_left"` // of those
}

func (m move) String() string { return fmt.Sprintf("%s-%d", m.Topic, m.Partition) }

// except returns the brokers that are not among others.
func except(brokers, others []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return slices.Contains(others, id) })
}

// overlap reports whether two lists have a broker in common.
func overlap(a, b []int32) bool {
	return slices.ContainsFunc(a, func(id int32) bool { return slices.Contains(b, id) })
}

func convertIDs[To, From ~int32](from []From) []To {
	to := make([]To, len(from))
	for i, id := range from {
		to[i] = To(id)
	}
	return to
}

// mover is the client of the commands that move replicas. Each method bounds its own requests by
// --timeout, because the commands themselves run for as long as the moves take.
type mover struct {
	*clientFlags
	client *kgo.Client
}

// moving runs do with a mover.
func (f *clientFlags) moving(ctx context.Context, do func(m *mover) error) error {
	client, err := f.dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(&mover{f, client})
}

func (m *mover) request(ctx context.Context, do func(context.Context, *kadm.Client) error) error {
	return m.administer(ctx, m.client, do)
}

var errNoBalancer = errors.New("the cluster has no balancer, so it is Apache Kafka or an older release of Moldau; " +
	"upgrade it, or place replicas yourself with moldau partition move")

// command sends a command to the balancer, and returns the moves that there are after it.
func (m *mover) command(ctx context.Context, cmd balance.Command) (moves []move, draining []int32, err error) {
	var report *balance.Report
	err = m.request(ctx, func(ctx context.Context, _ *kadm.Client) error {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.TimeoutMillis = int32(m.timeout.Milliseconds())
		balance.Attach(&req.UnknownTags, cmd)
		resp, err := req.RequestWith(ctx, m.client)
		if err != nil {
			return err
		}
		if err := brokerError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return err
		}
		report, err = balance.Attached[balance.Report](&resp.UnknownTags)
		return err
	})
	if err != nil || report == nil {
		return nil, nil, cmp.Or(err, errNoBalancer)
	}
	for _, r := range report.Moves {
		from, to := convertIDs[int32](r.From), convertIDs[int32](r.To)
		bytes := r.Bytes * int64(len(except(to, from)))
		moves = append(moves, move{r.Topic, r.Partition, from, to, r.Planned, r.Started, r.Blocked, bytes, bytes})
	}
	return moves, convertIDs[int32](report.Draining), nil
}

// list returns the unfinished moves that are in scope. It works without a balancer too.
func (m *mover) list(ctx context.Context, inScope func(move) bool) ([]move, error) {
	moves, _, err := m.command(ctx, balance.Command{Action: balance.Status})
	if errors.Is(err, errNoBalancer) {
		err = m.request(ctx, func(ctx context.Context, _ *kadm.Client) (err error) {
			moves, err = listReassignments(ctx, m.client, m.timeout)
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("listing the moves: %w", err)
	}
	return keep(moves, inScope), nil
}

func keep(moves []move, inScope func(move) bool) []move {
	return slices.DeleteFunc(moves, func(m move) bool { return !inScope(m) })
}

// listReassignments returns the moves that have started, as Kafka's protocol shows them.
func listReassignments(ctx context.Context, broker kmsg.Requestor, timeout time.Duration) ([]move, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = int32(timeout.Milliseconds())
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	var moves []move
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moves = append(moves, move{Topic: t.Topic, Partition: p.Partition, Started: true,
				From: except(p.Replicas, p.AddingReplicas), To: except(p.Replicas, p.RemovingReplicas)})
		}
	}
	slices.SortFunc(moves, func(a, b move) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return moves, brokerError(resp.ErrorCode, resp.ErrorMessage)
}

// measurePatience bounds the wait for the sizes of replicas, which are only for display.
const measurePatience = 2 * time.Second

// measure updates the bytes of the started moves from the sizes of their replicas. A move keeps
// its figures if none of its old replicas is on a broker that responds.
func (m *mover) measure(ctx context.Context, moves []move) {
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
	dirs, _ := kadm.NewClient(m.client).DescribeAllLogDirs(ctx, started) // has the brokers that responded
	for i := range moves {
		moves[i].setSizes(dirs)
	}
}

func (m *move) setSizes(dirs kadm.DescribedAllLogDirs) {
	size := int64(-1)
	for _, id := range m.From {
		if p, ok := dirs[id].LookupPartition(m.Topic, m.Partition); ok {
			size = max(size, p.Size)
		}
	}
	if size < 0 {
		return
	}
	m.Bytes, m.BytesLeft = 0, 0
	for _, id := range except(m.To, m.From) {
		copied, _ := dirs[id].LookupPartition(m.Topic, m.Partition)
		m.Bytes += size
		m.BytesLeft += max(0, size-copied.Size)
	}
}

// additions holds the replicas that moves are adding.
type additions map[ids.TopicPartition][]int32

func (a additions) of(topic string, partition int32) []int32 {
	return a[ids.TopicPartition{Topic: topic, Partition: partition}]
}

// additionsPatience is how long a broker may wait for the controller in listAdditions. The commands
// that call it must also work, and promptly, when there is no controller.
const additionsPatience = time.Second

// listAdditions returns the replicas that moves are adding, or none if the broker cannot say. It
// lists them before and after reread, so that they cover all metadata which reread fetches.
func listAdditions(ctx context.Context, broker kmsg.Requestor, reread func()) additions {
	list := func() ([]move, error) {
		ctx, cancel := halfTime(ctx)
		defer cancel()
		return listReassignments(ctx, broker, additionsPatience)
	}
	before, err := list()
	if err != nil {
		return nil
	}
	reread()
	after, _ := list() // the first list is nearly as good
	adding := additions{}
	for _, m := range slices.Concat(before, after) {
		adding[ids.TopicPartition{Topic: m.Topic, Partition: m.Partition}] = except(m.To, m.From)
	}
	return adding
}

// established returns the replicas that are expected to be in sync: all but those that a move is
// still copying.
func established(replicas, isr, adding []int32) []int32 {
	return except(replicas, except(adding, isr))
}

// replicaList is nodeList with a note of the replicas that a move is adding.
func replicaList(replicas, adding []int32) string {
	if len(adding) == 0 {
		return nodeList(replicas)
	}
	return fmt.Sprintf("%s (adding %s)", nodeList(replicas), nodeList(adding))
}
