package pair

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SourceBrokers returns at least one broker that the source advertises. It asks the link's own addresses, which may
// respond although the advertised ones do not.
func (p *Pair) SourceBrokers(ctx context.Context) ([]kmsg.MetadataResponseBroker, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		resp *kmsg.MetadataResponse
		err  error
	}
	seeds := p.Source.SeedBrokers()
	answers := make(chan answer, len(seeds))
	ask := func(seed *kgo.Broker) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{}
		resp, err := req.RequestWith(ctx, impatient{seed})
		answers <- answer{resp: resp, err: err}
	}
	for _, seed := range seeds {
		go ask(seed)
	}
	err := errors.New("it has no brokers")
	for range seeds {
		if a := <-answers; a.err != nil {
			err = a.err
		} else if len(a.resp.Brokers) > 0 {
			return a.resp.Brokers, nil
		}
	}
	return nil, fmt.Errorf("the source does not respond: %w", err)
}

// BrokerConfig returns a config of a broker of the source. Its value is nil if the broker hides it, and "" if it
// does not list it.
func (p *Pair) BrokerConfig(ctx context.Context, broker int32, name string) (*string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(broker)),
		ConfigNames:  []string{name},
	}}
	resp, err := req.RequestWith(ctx, p.Source)
	if err != nil {
		return nil, err
	}
	for _, resource := range resp.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return nil, err
		}
		for _, c := range resource.Configs {
			if c.Name == name {
				return c.Value, nil
			}
		}
	}
	return new(""), nil
}

// ProbeTopic is a name that no topic has. What the source says about it shows what it says about any other.
const ProbeTopic = "7f3c1b9e-moldau-link-probe"

// MayDescribe reports whether the link's user may describe a topic of the source, which need not exist.
func (p *Pair) MayDescribe(ctx context.Context, topic string) (bool, error) {
	_, topics, err := p.Locate(ctx, []string{topic})
	return len(topics) == 1 && !errors.Is(topics[0].Err, kerr.TopicAuthorizationFailed), err
}
