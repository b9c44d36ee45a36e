package link

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Flink commits the transactions of a savepoint again when it is restored, and fails if the coordinator does not
// know them. Those of a job that has moved here are known to the source alone.

const (
	// recommitsMax is how many inquiries a broker has at its links' sources at once.
	recommitsMax = 4
	// recommitTimeout includes the wait for a turn, and is below clients' request timeouts.
	recommitTimeout = 20 * time.Second
)

// Recommit decides on the commit of a transaction whose producer this cluster does not know. It returns nil if the
// source of a link has committed it, and the copies lack nothing. Neither cluster changes, so the producer still cannot
// write here.
func (s *Service) Recommit(ctx context.Context, id string, producer ids.ProducerID, epoch ids.ProducerEpoch) error {
	ctx, cancel := context.WithTimeout(ctx, recommitTimeout)
	defer cancel()
	for _, r := range s.runners() {
		writable := slices.DeleteFunc(slices.Collect(r.Topics()), isReadOnly)
		if len(writable) == 0 {
			continue
		}
		select {
		case s.recommits <- struct{}{}:
		case <-ctx.Done():
			return kerr.InvalidProducerIDMapping
		}
		err := r.committedOnSource(ctx, id, producer, epoch)
		if err == nil {
			err = r.checkComplete(ctx, writable)
		}
		<-s.recommits
		switch {
		case err == nil, errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.ConcurrentTransactions):
			return err
		case !errors.Is(err, kerr.TransactionalIDNotFound):
			r.Logger.Warn("a producer commits a transaction that this cluster does not know, and the link's source does not confirm it",
				"transactional_id", id, "producer_id", producer, "cause", err)
		}
	}
	return kerr.InvalidProducerIDMapping
}

// committedOnSource uses a client of its own, because one remembers the coordinator of every id that it is asked about.
func (r *runner) committedOnSource(ctx context.Context, id string, producer ids.ProducerID, epoch ids.ProducerEpoch) error {
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	if err := r.CheckSource(ctx); err != nil {
		return err
	}
	client, err := r.NewSourceClient()
	if err != nil {
		return err
	}
	defer client.Close()
	req := kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("the source does not describe it, which needs Kafka 3.0 and the Describe right for the transactional id: %w", err)
	}
	if len(resp.TransactionStates) != 1 {
		return kerr.TransactionalIDNotFound
	}
	return judgeRecommit(resp.TransactionStates[0], producer, epoch)
}

// judgeRecommit returns nil if the source's state of a transactional id shows that the producer has committed.
func judgeRecommit(found kmsg.DescribeTransactionsResponseTransactionState, producer ids.ProducerID, epoch ids.ProducerEpoch) error {
	later := int(found.ProducerEpoch) - int(epoch)
	ending := found.State == kmsg.TransactionStatePrepareCommit.String() || found.State == kmsg.TransactionStatePrepareAbort.String()
	switch {
	case found.ErrorCode != 0:
		return kerr.ErrorForCode(found.ErrorCode)
	case found.ProducerID != int64(producer) || later < 0:
		return kerr.TransactionalIDNotFound
	case found.State == kmsg.TransactionStateCompleteCommit.String() && later <= 1: // a commit may begin an epoch (KIP-890)
		return nil
	case ending && later <= 1: // the source is still writing the markers, so the producer has to ask again
		return kerr.ConcurrentTransactions
	case later > 0 && found.State != kmsg.TransactionStateCompleteAbort.String(): // the id was used again, as the source would respond
		return kerr.ProducerFenced
	}
	return fmt.Errorf("its state on the source is %s", found.State)
}

// checkComplete fails if the source has records beyond the copies. It does not say which partitions a completed
// transaction has written, so any of those records could be the transaction's.
func (r *runner) checkComplete(ctx context.Context, writable []*metadata.Topic) error {
	ends := pair.ListOffsets(ctx, r.Source, sourcePartitions(slices.Values(writable)), pair.End)
	for _, t := range writable {
		for i, copied := range t.Link.Partitions {
			switch end := ends[sourcePartition(t, i)]; {
			case errors.Is(end.Err, kerr.UnknownTopicOrPartition) && t.Link.State == metadata.LinkPromoted: // cleared away
			case end.Err != nil:
				return fmt.Errorf("topic %s: %w", t.Name, end.Err)
			case end.Offset > copied.End:
				return fmt.Errorf("the source has committed it, but has records in %s that were not copied, and that may be part of it", sourcePartition(t, i))
			}
		}
	}
	return nil
}
