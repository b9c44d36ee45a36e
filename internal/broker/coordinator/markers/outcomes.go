package markers

import (
	"context"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// clockSkewMax is how far a coordinator's clock may be ahead of the controller's.
const clockSkewMax = 5 * time.Minute

// recordOutcomes has the metadata keep a transaction's outcome for the deleted topics that may come back with
// its records (ADR 0067). Transactions name topics, so each retained one of the name counts, unless the
// transaction began long after its deletion. It adds its errors to failed.
func (s *Sender) recordOutcomes(ctx context.Context, img *metadata.Image, t *txn.Markers, partitions []ids.TopicPartition, failed map[ids.TopicPartition]error) {
	for kept := range img.RetainedSince(t.StartMs - clockSkewMax.Milliseconds()) {
		for _, tp := range partitions {
			if tp.Topic != kept.Name || int(tp.Partition) >= len(kept.Partitions) {
				continue
			}
			o := metadata.TxnOutcome{
				Partition:   tp.Partition,
				LeaderEpoch: kept.Partitions[tp.Partition].LeaderEpoch,
				Producer:    t.Producer.ID,
				Commit:      t.Commit,
			}
			if _, known := kept.Outcome(o.Partition, o.Producer, o.LeaderEpoch); known {
				continue
			}
			if err := s.RecordOutcome(ctx, &metadata.TxnOutcomeRecord{TopicID: kept.ID, Outcome: o}); err != nil {
				failed[tp] = err
			}
		}
	}
}
