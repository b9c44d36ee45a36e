package pair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// describedMax is how many topics one DescribeConfigs request names.
const describedMax = 200

// ErrOtherCluster means that the source's address leads to another cluster. Its text is the remedy.
var ErrOtherCluster = errors.New("correct the address with moldau link set or, if the source was rebuilt, use a link of another name")

// SourceTopic is a topic of the source.
type SourceTopic struct {
	Name       string
	ID         ids.TopicID // zero before Kafka 2.8
	Internal   bool
	Partitions []SourcePartition // by number
	// Err is why the rest is missing or incomplete.
	Err error

	// These are set by Describe.
	Configs []SourceConfig
	Lineage *linkapi.Lineage // nil unless the source is Moldau, and has itself linked the topic
}

// SourcePartition is a partition of a SourceTopic.
type SourcePartition struct {
	Leader      int32 // -1 if there is none
	LeaderEpoch int32
	Replicas    int
}

// SourceConfig is the value of a topic config on the source.
type SourceConfig struct {
	Name, Value string
	Own         bool // set on the topic, and not inherited
}

// Config returns the value of a config, or "".
func (t *SourceTopic) Config(name string) string {
	for _, c := range t.Configs {
		if c.Name == name {
			return c.Value
		}
	}
	return ""
}

// Locate returns the source's cluster id and the named topics, sorted by name. With nil it returns all that the
// link may describe. It fails if another cluster than the link's source responds.
func (p *Pair) Locate(ctx context.Context, names []string) (cluster string, topics []SourceTopic, err error) {
	resp, err := p.metadata(ctx, names)
	if err != nil {
		return "", nil, err
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.Topic != nil {
			topics = append(topics, sourceTopic(t))
		}
	}
	slices.SortFunc(topics, func(a, b SourceTopic) int { return cmp.Compare(a.Name, b.Name) })
	return *resp.ClusterID, topics, nil
}

// metadata returns a response that has a cluster id, which is that of the link's source.
func (p *Pair) metadata(ctx context.Context, names []string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	if names != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		req.Topics[i].Topic = &names[i]
	}
	resp, err := req.RequestWith(ctx, p.Informant(ctx))
	if err != nil {
		return nil, p.explainSource(err)
	}
	if resp.ClusterID == nil || resp.Version < 4 {
		return nil, fmt.Errorf("the source is older than Kafka 0.11, or has no cluster id; use the mirror connector: %w", kerr.UnsupportedVersion)
	}
	if cluster := *resp.ClusterID; p.SourceCluster != "" && cluster != p.SourceCluster {
		return nil, fmt.Errorf("cluster %s responds at the source's address, but the link copies cluster %s; %w", cluster, p.SourceCluster, ErrOtherCluster)
	}
	return resp, nil
}

// CheckSource returns an error unless the link's source responds.
func (p *Pair) CheckSource(ctx context.Context) error {
	_, _, err := p.Locate(ctx, []string{})
	return err
}

func sourceTopic(t *kmsg.MetadataResponseTopic) SourceTopic {
	out := SourceTopic{Name: *t.Topic, ID: t.TopicID, Internal: t.IsInternal, Err: ExplainTopicError(t.ErrorCode, "Describe")}
	out.Partitions = make([]SourcePartition, len(t.Partitions))
	for _, p := range t.Partitions {
		if p.Partition >= 0 && int(p.Partition) < len(out.Partitions) {
			out.Partitions[p.Partition] = SourcePartition{Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: len(p.Replicas)}
		}
	}
	return out
}

// ExplainTopicError returns the error for a code that the source has given a topic, or nil. right is what the
// request needs.
func ExplainTopicError(code int16, right string) error {
	switch err := kerr.ErrorForCode(code); err {
	case nil:
		return nil
	case kerr.TopicAuthorizationFailed:
		return explained{fmt.Sprintf("the link's user lacks the %s right for the topic on the source; grant it there", right), err}
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		return explained{"the source does not have the topic; if it was deleted there, delete the copy too, or keep it with moldau link failover --topics TOPIC", err}
	default:
		return fmt.Errorf("the source responds with %w", err)
	}
}

// explained replaces the text of a Kafka error.
type explained struct {
	text string
	code error
}

func (e explained) Error() string { return e.text }
func (e explained) Unwrap() error { return e.code }

// Describe sets Configs and Lineage, or Err, of the topics that have no Err yet.
func (p *Pair) Describe(ctx context.Context, topics []SourceTopic) error {
	for chunk := range slices.Chunk(topics, describedMax) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		asked := make(map[string]*SourceTopic)
		for i := range chunk {
			if t := &chunk[i]; t.Err == nil {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name})
				t.Err = ExplainTopicError(kerr.UnknownTopicOrPartition.Code, "")
				asked[t.Name] = t
			}
		}
		if len(asked) == 0 {
			continue
		}
		resp, err := req.RequestWith(ctx, p.Informant(ctx))
		if err != nil {
			return fmt.Errorf("the source does not describe its topics: %w", err)
		}
		for i := range resp.Resources {
			if t := asked[resp.Resources[i].ResourceName]; t != nil {
				t.setDescription(&resp.Resources[i])
			}
		}
	}
	return nil
}

func (t *SourceTopic) setDescription(r *kmsg.DescribeConfigsResponseResource) {
	if t.Err = ExplainTopicError(r.ErrorCode, "DescribeConfigs"); t.Err != nil {
		return
	}
	for _, c := range r.Configs {
		if c.Value != nil {
			t.Configs = append(t.Configs, SourceConfig{Name: c.Name, Value: *c.Value, Own: c.Source == kmsg.ConfigSourceDynamicTopicConfig})
		}
	}
	t.Lineage, t.Err = linkapi.LineageField.Get(&r.UnknownTags)
}
