package recordview

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/kclient"
)

// A TransactionMarker identifies printed records that are not committed, which franz-go does not
// distinguish, and warns about the first aborted and the first pending one. A nil marker marks
// nothing.
type TransactionMarker struct {
	Ctx      context.Context // of the command
	Client   *kgo.Client
	Timeout  time.Duration
	TopicIDs map[string]kadm.TopicID // of the topics that are being read, if they are known
	Warn     func(string)
	Advice   string // how to read only committed records

	outcomes map[admin.TopicPartition]*kclient.Outcomes
	warned   map[records.Transaction]bool
}

// mark returns Aborted, Pending if the outcome is not known, or else NoTransaction.
func (m *TransactionMarker) mark(r *kgo.Record) (records.Transaction, error) {
	if m == nil || !r.Attrs.IsTransactional() {
		return records.NoTransaction, nil
	}
	span, err := m.outcomesOf(r).At(m.Ctx, r.Offset)
	switch {
	case err != nil:
		return records.NoTransaction, fmt.Errorf("finding out whether a transaction was aborted: %w; %s", err, m.Advice)
	case span.Outcome == kclient.Committed:
		return records.NoTransaction, nil
	case span.Outcome == kclient.Aborted:
		m.warnOnce(records.Aborted, r, "records of aborted transactions")
		return records.Aborted, nil
	}
	m.warnOnce(records.Pending, r, "records of transactions that are not known to be committed")
	return records.Pending, nil
}

// Forget drops the cached outcomes. Call it if offsets may have been reused, as after a truncation.
func (m *TransactionMarker) Forget() {
	if m != nil {
		clear(m.outcomes)
	}
}

func (m *TransactionMarker) outcomesOf(r *kgo.Record) *kclient.Outcomes {
	if m.outcomes == nil {
		m.outcomes = make(map[admin.TopicPartition]*kclient.Outcomes)
	}
	p := admin.TopicPartition{Topic: r.Topic, Partition: r.Partition}
	id := m.TopicIDs[r.Topic]
	if o := m.outcomes[p]; o == nil || id != (kadm.TopicID{}) && o.Reader.TopicID != id {
		reader := kclient.Reader{Client: m.Client, Topic: r.Topic, Partition: r.Partition, TopicID: id, Timeout: m.Timeout}
		m.outcomes[p] = &kclient.Outcomes{Reader: reader}
	}
	return m.outcomes[p]
}

func (m *TransactionMarker) warnOnce(kind records.Transaction, r *kgo.Record, what string) {
	if m.warned[kind] {
		return
	}
	if m.warned == nil {
		m.warned = make(map[records.Transaction]bool)
	}
	m.warned[kind] = true
	m.Warn(fmt.Sprintf("the output has %s, first at offset %d of %s-%d; %s", what, r.Offset, r.Topic, r.Partition, m.Advice))
}
