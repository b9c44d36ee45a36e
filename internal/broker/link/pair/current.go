package pair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// confirmersMax is how many brokers are asked, one after the other, whether their metadata is current.
	confirmersMax = 5
	// confirmTimeout allows for a connection, and for the broker's own wait for its quorum.
	confirmTimeout = 5 * time.Second
)

// informantKey holds, in a context, the broker that answers a pair's questions about the source's metadata.
type informantKey struct{ pair *Pair }

// Current returns a context under which Locate, Describe and Informant show every change that the source had committed
// before the call. Without it any broker answers, even one that is cut off from its quorum. That will do for a
// round that is repeated, but not for a decision. Apache Kafka cannot promise it, and its brokers are believed.
func (p *Pair) Current(ctx context.Context) (context.Context, error) {
	brokers, err := p.confirmers(ctx)
	if err != nil {
		return nil, err
	}
	err = errors.New("it lists no brokers")
	for _, b := range brokers[:min(len(brokers), confirmersMax)] {
		broker := p.Source.Broker(int(b.NodeID))
		if err = confirmCurrent(ctx, broker); err == nil {
			return context.WithValue(ctx, informantKey{pair: p}, broker), nil
		}
		err = fmt.Errorf("broker %d: %w", b.NodeID, err)
	}
	return nil, fmt.Errorf("no broker of the source can confirm that its metadata is current; run moldau cluster health there: %w", err)
}

// confirmers returns the source's brokers. The link's addresses are asked first, because a request to any broker
// can fail while some are down. Others may still respond when all of those are gone.
func (p *Pair) confirmers(ctx context.Context) ([]kmsg.MetadataResponseBroker, error) {
	limited, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if brokers, err := p.SourceBrokers(limited); err == nil {
		return brokers, nil
	}
	resp, err := p.metadata(ctx, []string{})
	if err != nil {
		return nil, err
	}
	return resp.Brokers, nil
}

// Informant returns whom to ask for the source's topics, configs and ACLs.
func (p *Pair) Informant(ctx context.Context) kmsg.Requestor {
	if broker, ok := ctx.Value(informantKey{pair: p}).(kmsg.Requestor); ok {
		return impatient{broker}
	}
	return impatient{p.Source}
}

// CurrentEnds lists the ends of partitions of the source. It names their current leader epochs, so a leader of
// Apache Kafka, which has no lease, fails instead of giving an old end if it has not heard of its successor.
func (p *Pair) CurrentEnds(ctx context.Context, partitions []ids.TopicPartition) (map[ids.TopicPartition]Listed, error) {
	ctx, err := p.Current(ctx)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(partitions))
	for i, tp := range partitions {
		names[i] = tp.Topic
	}
	slices.Sort(names)
	_, topics, err := p.Locate(ctx, slices.Compact(names))
	if err != nil {
		return nil, err
	}
	epochs := make(map[ids.TopicPartition]int32)
	for _, t := range topics {
		for i, partition := range t.Partitions {
			epochs[ids.TopicPartition{Topic: t.Name, Partition: int32(i)}] = partition.LeaderEpoch
		}
	}
	return listOffsetsAt(ctx, p.Source, partitions, End, epochs), nil
}

func confirmCurrent(ctx context.Context, broker kmsg.Requestor) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	linkapi.CurrentField.Set(&req.UnknownTags, true)
	resp, err := req.RequestWith(ctx, impatient{broker})
	if err != nil {
		return err
	}
	current, err := linkapi.CurrentField.Get(&resp.UnknownTags)
	if current != nil && !*current {
		return errors.New("it cannot catch up with the controller quorum")
	}
	return err
}
