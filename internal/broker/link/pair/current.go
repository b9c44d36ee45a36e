package pair

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// confirmersMax is how many brokers are asked, one after the other, whether their metadata is current.
	confirmersMax = 5
	// confirmTimeout allows for a connection, and for the broker's own wait for its quorum.
	confirmTimeout = 5 * time.Second
)

// CurrentTopics is Locate and Describe of all topics, and shows every change that the source had committed before the call.
// Apache Kafka cannot promise that, and its brokers are believed.
func (p *Pair) CurrentTopics(ctx context.Context) ([]SourceTopic, error) {
	broker, err := p.currentBroker(ctx)
	if err != nil {
		return nil, err
	}
	_, topics, err := p.locateAt(ctx, broker, nil)
	if err != nil {
		return nil, err
	}
	return topics, describeAt(ctx, broker, topics)
}

// currentBroker returns a broker of the source that has just caught up with its controller quorum.
func (p *Pair) currentBroker(ctx context.Context) (kmsg.Requestor, error) {
	brokers, err := p.SourceBrokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers[:min(len(brokers), confirmersMax)] {
		broker := p.Source.Broker(int(b.NodeID))
		if err = confirmCurrent(ctx, broker); err == nil {
			return broker, nil
		}
		err = fmt.Errorf("broker %d: %w", b.NodeID, err)
	}
	return nil, fmt.Errorf("no broker of the source can confirm that its metadata is current; run moldau cluster health there: %w", err)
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
