package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// rewindTimeout bounds the wait for coordinators that are moving, or that do not know of the reversal yet.
const rewindTimeout = 30 * time.Second

var errUnsettled = errors.New("a transaction is still committing its offsets, or its coordinator does not know of the reversal")

// Rewind lowers the offsets of all groups on this cluster that are above the cut of their partition. The topic must
// be in LinkReversing. It may be repeated.
func Rewind(ctx context.Context, p *pair.Pair, topic string, cuts []ids.Offset) error {
	t, ok := p.Image().Topic(topic)
	if !ok {
		return fmt.Errorf("topic %s does not exist: %w", topic, kerr.UnknownTopicOrPartition)
	}
	ctx, cancel := context.WithTimeout(ctx, rewindTimeout)
	defer cancel()
	again := func(err error) bool { return errors.Is(err, errUnsettled) || kclient.Transient(err) }
	return kclient.Retry(ctx, again, func() error {
		here, err := listHere(ctx, p)
		if err != nil {
			return err
		}
		updates := make(map[string]linkapi.GroupUpdate)
		for name, g := range here {
			if g.kind != shareType {
				updates[name] = linkapi.GroupUpdate{Cuts: []linkapi.Cut{{Topic: t.ID, Offsets: cuts}}}
			} else if err := rewindShareGroup(ctx, p, name, topic, cuts); err != nil {
				return fmt.Errorf("share group %q cannot be set back to the cut: %w", name, err)
			}
		}
		for name, u := range update(ctx, p.Target, updates) {
			if u.Again {
				u.err = errUnsettled
			}
			if u.err != nil {
				return fmt.Errorf("group %q cannot be set back to the cut: %w", name, u.err)
			}
		}
		return nil
	})
}

// rewindShareGroup leaves a group with members as it is: the partitions' leaders set it back when they find that
// their log has lost its end.
func rewindShareGroup(ctx context.Context, p *pair.Pair, name, topic string, cuts []ids.Offset) error {
	beyond, err := startsBeyond(ctx, p, name, topic, cuts)
	if err != nil || len(beyond) == 0 {
		return err
	}
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic, Partitions: beyond}}}
	resp, err := req.RequestWith(ctx, p.Target)
	if err != nil || resp.ErrorCode == kerr.NonEmptyGroup.Code {
		return err
	}
	errs := []error{kerr.ErrorForCode(resp.ErrorCode)}
	for _, t := range resp.Topics {
		for _, altered := range t.Partitions {
			errs = append(errs, kerr.ErrorForCode(altered.ErrorCode))
		}
	}
	return cmp.Or(errs...)
}

// startsBeyond returns the cuts that are below a share group's start offsets.
func startsBeyond(ctx context.Context, p *pair.Pair, name, topic string, cuts []ids.Offset) (beyond []kmsg.AlterShareGroupOffsetsRequestTopicPartition, err error) {
	starts, err := shareStarts(ctx, p.Target, name)
	for i, cut := range cuts {
		if starts[ids.TopicPartition{Topic: topic, Partition: int32(i)}] > int64(cut) {
			beyond = append(beyond, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(i), StartOffset: int64(cut)})
		}
	}
	return beyond, err
}
