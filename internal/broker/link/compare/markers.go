package compare

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// PurgedMarker looks for a transaction that is open here, has ended on the source, and has no marker in what
// remains to be copied. It returns a clause about the first, or "". With copying it waits for the copy briefly.
func (p *Partition) PurgedMarker(ctx context.Context, copying bool) (string, error) {
	copied, err := p.target.bound(ctx, pair.End) // first, so that the markers of what is open are beyond it
	if err != nil {
		return "", err
	}
	open, err := p.openTxns(ctx)
	if err != nil || len(open) == 0 {
		return "", err
	}
	if err := p.dropEnding(ctx, open, copied); err != nil || len(open) == 0 {
		return "", err
	}
	if copying { // the marker may have been on its way here when it was purged
		if err := p.awaitCopy(ctx); err != nil {
			return "", err
		}
	}
	still, err := p.openTxns(ctx)
	maps.DeleteFunc(open, func(producer ids.ProducerID, first ids.Offset) bool {
		now, ok := still[producer]
		return !ok || now != first
	})
	if err != nil || len(open) == 0 {
		return "", err
	}
	return fmt.Sprintf("partition %d has a transaction open since offset %d whose marker the source has purged, "+
		"so consumers of committed records cannot read on", p.number, slices.Min(slices.Collect(maps.Values(open)))), nil
}

// dropEnding removes the transactions that may be open on the source too, or whose markers it has from an offset on.
func (p *Partition) dropEnding(ctx context.Context, open map[ids.ProducerID]ids.Offset, from ids.Offset) error {
	stable, err := p.source.bound(ctx, pair.StableEnd)
	maps.DeleteFunc(open, func(_ ids.ProducerID, first ids.Offset) bool { return first >= stable })
	if err != nil || len(open) == 0 {
		return err
	}
	rest := &cursor{side: p.source, next: from}
	if rest.end, err = p.source.bound(ctx, pair.End); err != nil {
		return err
	}
	for b, err := range rest.all(ctx) {
		if err != nil {
			return err
		}
		if b.outcome == marker && b.Count() > 0 {
			delete(open, b.ProducerID())
		}
		if len(open) == 0 {
			break
		}
	}
	return nil
}

// openTxns returns the first offset of each transaction that is open here.
func (p *Partition) openTxns(ctx context.Context) (map[ids.ProducerID]ids.Offset, error) {
	open := make(map[ids.ProducerID]ids.Offset)
	err := persist(ctx, func(ctx context.Context) error {
		req := kmsg.NewPtrDescribeProducersRequest()
		req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: p.name, Partitions: []int32{p.number}}}
		resp, err := req.RequestWith(ctx, p.own)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return kerr.UnknownTopicOrPartition
		}
		described := &resp.Topics[0].Partitions[0]
		for _, producer := range described.ActiveProducers {
			if producer.CurrentTxnStartOffset >= 0 {
				open[ids.ProducerID(producer.ProducerID)] = ids.Offset(producer.CurrentTxnStartOffset)
			}
		}
		return kerr.ErrorForCode(described.ErrorCode)
	})
	if err != nil {
		return nil, fmt.Errorf("listing its open transactions here: %w", err)
	}
	return open, nil
}
