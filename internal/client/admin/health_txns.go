package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
)

// overdueAfter is how long after its timeout a transaction counts as stuck. It allows for a
// coordinator's failover, and for the difference between its clock and this machine's.
const overdueAfter = time.Minute

// stuckTxnsNamed is how many stuck transactions get a problem of their own.
const stuckTxnsNamed = 5

// clusterTxns are the transactions that hold back last stable offsets.
type clusterTxns struct {
	open   int
	unread error // names the partitions whose leader did not respond

	stuck      []OpenTxn // hanging, or overdue
	unverified []OpenTxn // open, and their coordinators could not be asked
	err        error     // why not
}

// findStuckTxns leaves out partitions whose leader does not respond, which other checks report.
func findStuckTxns(ctx context.Context, client *kgo.Client, topics []kmsg.MetadataResponseTopic, now time.Time) clusterTxns {
	open, unread := FindOpenTxns(ctx, client, PartitionLeaders(topics))
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	owned, err := FindOwners(ctx, client, open)
	if err != nil {
		return clusterTxns{open: len(open), unread: unread, unverified: open, err: err}
	}
	return clusterTxns{open: len(open), unread: unread, stuck: slices.DeleteFunc(owned, func(t OpenTxn) bool {
		return t.Owner != nil && now.Sub(TxnDeadline(t.Owner)) < overdueAfter
	})}
}

func (h *Health) judgeTxns(txns clusterTxns) {
	h.StuckTransactions = append([]OpenTxn{}, txns.stuck...)
	for _, t := range txns.stuck[:min(len(txns.stuck), stuckTxnsNamed)] {
		what := fmt.Sprintf("the last stable offset of %s cannot pass %d, so read_committed consumers wait: producer %d", t.TopicPartition, t.StartOffset, t.ProducerID)
		if t.Owner == nil {
			h.wrong(what+" has a hanging transaction there", fmt.Sprintf("run moldau txn abort %s --partition %d --start-offset %d", t.Topic, t.Partition, t.StartOffset))
			continue
		}
		h.wrong(fmt.Sprintf("%s (transactional id %q) has a transaction in state %s that is past its timeout", what, t.Owner.TxnID, t.Owner.State),
			fmt.Sprintf("check the log of broker %d, its coordinator, for why it cannot end the transaction", t.Owner.Coordinator))
	}
	if more := len(txns.stuck) - stuckTxnsNamed; more > 0 {
		h.wrong(prose.Count(more, "more stuck transaction"), "list them with moldau cluster health -o json")
	}
	if txns.err != nil {
		var names []string
		for _, t := range txns.unverified {
			names = append(names, fmt.Sprintf("%s (producer %d)", t.TopicPartition, t.ProducerID))
		}
		h.warn(fmt.Sprintf("cannot tell whether the open transactions in %s are stuck: %v", prose.FirstNames(names), txns.err),
			"run this command again; if the warning stays, check the brokers' logs for a partition of __transaction_state that does not load")
	}
}
