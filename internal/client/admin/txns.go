package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// txnBatch is how many partitions or transactional ids one request asks about.
const txnBatch = 1000

// OpenTxn is a transaction that is open in one partition. The earliest one of a partition holds
// its last stable offset.
type OpenTxn struct {
	TopicPartition
	StartOffset     int64 `json:"start_offset" doc:"The earliest of a partition holds its last stable offset."`
	ProducerID      int64 `json:"producer_id"`
	ProducerEpoch   int16 `json:"producer_epoch"`
	LastTimestampMs int64 `json:"last_timestamp_ms" doc:"Of the producer's last record."`

	Leader           int32                      `json:"-"`
	CoordinatorEpoch int32                      `json:"-"` // of the producer's last marker, or -1
	Owner            *kadm.DescribedTransaction `json:"-"` // set by FindOwners; nil if the transaction is hanging
	Link             string                     `json:"-"` // set if the transaction is one of that link's source
}

// PartitionLeaders returns the leader of every partition of topics, -1 for none.
func PartitionLeaders(topics []kmsg.MetadataResponseTopic) map[TopicPartition]int32 {
	leaders := make(map[TopicPartition]int32)
	for _, t := range topics {
		for _, p := range t.Partitions {
			leaders[TopicPartition{TopicName(t), p.Partition}] = p.Leader
		}
	}
	return leaders
}

// FindOpenTxns asks all leaders at once, in half of the time that is left. It returns what they
// report, sorted, and an error if some partitions could not be checked.
func FindOpenTxns(ctx context.Context, client *kgo.Client, leaders map[TopicPartition]int32) ([]OpenTxn, error) {
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	led := make(map[int32][]TopicPartition)
	for _, p := range slices.SortedFunc(maps.Keys(leaders), TopicPartition.Compare) {
		led[leaders[p]] = append(led[leaders[p]], p)
	}
	var (
		mu     sync.Mutex // guards open and failed
		open   []OpenTxn
		failed = make(map[TopicPartition]error)
		asking sync.WaitGroup
	)
	for leader, partitions := range led {
		asking.Go(func() {
			for batch := range slices.Chunk(partitions, txnBatch) {
				found, errs := describeOpenTxns(ctx, client, leader, batch)
				mu.Lock()
				open = append(open, found...)
				maps.Copy(failed, errs)
				mu.Unlock()
			}
		})
	}
	asking.Wait()
	slices.SortFunc(open, func(a, b OpenTxn) int {
		return cmp.Or(a.Compare(b.TopicPartition), cmp.Compare(a.StartOffset, b.StartOffset))
	})
	if unchecked := slices.SortedFunc(maps.Keys(failed), TopicPartition.Compare); len(unchecked) > 0 {
		return open, explainf(failed[unchecked[0]], "cannot read the producers of %s (%s)", prose.FirstNames(unchecked), ErrorName(failed[unchecked[0]]))
	}
	return open, nil
}

// describeOpenTxns asks one leader about partitions, which are sorted.
func describeOpenTxns(ctx context.Context, client *kgo.Client, leader int32, partitions []TopicPartition) (open []OpenTxn, failed map[TopicPartition]error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	for i, p := range partitions {
		if i == 0 || p.Topic != partitions[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: p.Topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	var resp *kmsg.DescribeProducersResponse
	var err error = kerr.LeaderNotAvailable
	if leader >= 0 {
		resp, err = req.RequestWith(ctx, client.Broker(int(leader)))
	}
	failed = make(map[TopicPartition]error)
	if err != nil {
		for _, p := range partitions {
			failed[p] = err
		}
		return nil, failed
	}
	for _, t := range resp.Topics {
		var link string
		if named, _ := linkapi.TxnLinkField.Get(&t.UnknownTags); named != nil {
			link = *named
		}
		for _, p := range t.Partitions {
			at := TopicPartition{t.Topic, p.Partition}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				failed[at] = err
			}
			for _, a := range p.ActiveProducers {
				if a.CurrentTxnStartOffset >= 0 {
					open = append(open, OpenTxn{at, a.CurrentTxnStartOffset, a.ProducerID, int16(a.ProducerEpoch), a.LastTimestamp, leader, a.CoordinatorEpoch, nil, link})
				}
			}
		}
	}
	return open, failed
}

// FindOwners sets the owner of each transaction that a coordinator is going to end, and leaves out
// those that have ended meanwhile or belong to a link's source. The others are hanging: a coordinator has
// a partition in a transaction from before its first batch until after its marker, and these were open both
// before and after the coordinators said that they do not have them. No clock is involved.
func FindOwners(ctx context.Context, client *kgo.Client, open []OpenTxn) ([]OpenTxn, error) {
	open = slices.DeleteFunc(slices.Clone(open), func(t OpenTxn) bool { return t.Link != "" })
	if len(open) == 0 {
		return nil, nil
	}
	active, err := describeActiveTxns(ctx, client, open)
	if err != nil {
		return nil, err
	}
	suspects := make(map[TopicPartition]int32)
	for i := range open {
		t := &open[i]
		if owner := active[t.ProducerID]; owner != nil && owner.Topics.Lookup(t.Topic, t.Partition) {
			t.Owner = owner
		} else {
			suspects[t.TopicPartition] = t.Leader
		}
	}
	hidden, err := findHiddenProducers(ctx, client, open)
	if err != nil {
		return nil, err
	}
	again, err := FindOpenTxns(ctx, client, suspects)
	if err == nil && len(again) > 0 {
		err = checkSeesAllTxns(ctx, client.Broker(int(again[0].Leader)))
	}
	if err == nil {
		err = checkNoneHidden(again, hidden)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(open, func(t OpenTxn) bool {
		return t.Owner == nil && !slices.ContainsFunc(again, func(a OpenTxn) bool {
			return a.TopicPartition == t.TopicPartition && a.StartOffset == t.StartOffset
		})
	}), nil
}

// checkSeesAllTxns fails if the client may not describe a transactional id that no ACL can name.
// Coordinators silently omit the ids that a client may not describe, so their transactions would
// seem to hang. Any broker authorizes an id before it looks for its coordinator.
func checkSeesAllTxns(ctx context.Context, broker *kgo.Broker) error {
	resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{rand.Text()}}).RequestWith(ctx, broker)
	if err != nil {
		return fmt.Errorf("checking the right to describe transactions: %w", err)
	}
	for _, t := range resp.TransactionStates {
		if t.ErrorCode == kerr.TransactionalIDAuthorizationFailed.Code {
			return explainf(kerr.TransactionalIDAuthorizationFailed, "telling a hanging transaction from a running one needs Describe on all transactional ids (*)")
		}
	}
	return nil
}

// describeActiveTxns returns the incomplete transactions of the producers of open, by producer id.
func describeActiveTxns(ctx context.Context, client *kgo.Client, open []OpenTxn) (map[int64]*kadm.DescribedTransaction, error) {
	var producerIDs []int64
	for _, t := range open {
		producerIDs = append(producerIDs, t.ProducerID)
	}
	slices.Sort(producerIDs)
	listed, err := listStableTxns(ctx, client, slices.Compact(producerIDs))
	if err != nil {
		return nil, err
	}
	active := make(map[int64]*kadm.DescribedTransaction)
	for batch := range slices.Chunk(listed.TransactionalIDs(), txnBatch) {
		described, err := kadm.NewClient(client).DescribeTransactions(ctx, batch...)
		if err != nil {
			return nil, fmt.Errorf("describing transactions: %w", err)
		}
		for _, t := range described {
			if t.Err != nil && !errors.Is(t.Err, kerr.TransactionalIDNotFound) {
				return nil, fmt.Errorf("describing transactional id %q: %w", t.TxnID, t.Err)
			}
			if slices.Contains(wire.RunningTxnStates, t.State) {
				active[t.ProducerID] = &t
			}
		}
	}
	return active, nil
}

// ListTxns lists the transactional ids that the client may describe. Without the right to describe
// the coordinators' topic, it cannot notice that one of them is missing.
func ListTxns(ctx context.Context, client *kgo.Client) (kadm.ListedTransactions, error) {
	listed, err := listStableTxns(ctx, client, nil)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return kadm.NewClient(client).ListTransactions(ctx, nil, nil)
	}
	return listed, err
}

// listStableTxns lists the transactional ids of these producers, or of all. Each broker lists only what
// it coordinates, so the result is complete only if every coordinator stayed in place meanwhile.
func listStableTxns(ctx context.Context, client *kgo.Client, producerIDs []int64) (kadm.ListedTransactions, error) {
	before, err := coordinatorEpochs(ctx, client, transactionsTopic, "transactions")
	if err != nil || len(before) == 0 {
		return nil, err
	}
	listed, err := kadm.NewClient(client).ListTransactions(ctx, producerIDs, nil)
	if err != nil {
		return nil, fmt.Errorf("not every transaction coordinator responds: %w", err)
	}
	after, err := coordinatorEpochs(ctx, client, transactionsTopic, "transactions")
	if err == nil && !maps.Equal(before, after) {
		err = errors.New("a transaction coordinator moved while transactions were listed")
	}
	return listed, err
}

// coordinatorEpochs returns the leader epochs of the partitions of a coordinator's topic, none if it
// does not exist, and an error if one has no leader. subject is what the topic holds.
func coordinatorEpochs(ctx context.Context, client *kgo.Client, topic, subject string) (map[int32]int32, error) {
	topics, err := FetchTopics(ctx, client, []string{topic})
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	epochs := make(map[int32]int32)
	for _, t := range topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, TopicError(topic, err, "")
		}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				return nil, fmt.Errorf("%s-%d has no leader, so its %s are unknown", topic, p.Partition, subject)
			}
			epochs[p.Partition] = p.LeaderEpoch
		}
	}
	return epochs, nil
}

// TxnDeadline returns when a transaction times out.
func TxnDeadline(t *kadm.DescribedTransaction) time.Time {
	return time.UnixMilli(t.StartTimestamp + int64(t.TimeoutMillis))
}
