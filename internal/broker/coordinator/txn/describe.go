package txn

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func (s *Shard) describe(r *Describe) kmsg.DescribeTransactionsResponseTransactionState {
	out := kmsg.NewDescribeTransactionsResponseTransactionState()
	out.TransactionalID = r.TransactionalID
	e := s.entries[r.TransactionalID]
	if e == nil {
		out.ErrorCode = kerr.TransactionalIDNotFound.Code
		return out
	}
	st := &e.state
	out.State, out.TimeoutMillis, out.StartTimestamp = st.status.String(), st.timeoutMs, st.startMs
	out.ProducerID, out.ProducerEpoch = int64(st.producer.ID), int16(st.producer.Epoch)
	for topic, numbers := range ids.ByTopic(st.partitions) {
		out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic, Partitions: numbers})
	}
	return out
}

func (s *Shard) list(r *List, nowMs int64) []kmsg.ListTransactionsResponseTransactionState {
	var out []kmsg.ListTransactionsResponseTransactionState
	for id, e := range s.entries {
		st := &e.state
		switch {
		case r.States != nil && !r.States[st.status]:
		case r.ProducerIDs != nil && !r.ProducerIDs[st.producer.ID]:
		case r.OlderThanMs >= 0 && nowMs-st.startMs <= r.OlderThanMs:
		case r.Pattern != nil && !r.Pattern.MatchString(id):
		default:
			out = append(out, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: id, ProducerID: int64(st.producer.ID), TransactionState: st.status.String(),
			})
		}
	}
	return out
}
