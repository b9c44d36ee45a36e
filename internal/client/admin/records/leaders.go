package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	// offsetsTimeout and transferTimeout bound one request. They are short, so that a broker that hangs
	// costs a warning and not the whole response.
	offsetsTimeout  = 3 * time.Second
	transferTimeout = 10 * time.Second
	// retriesMax attempts, retryPause apart, cover a leader that moves and a topic that is being created.
	retriesMax = 20
	retryPause = 100 * time.Millisecond
)

var (
	errNoLeader = errors.New("no leader")
	// errOmitted is for a partition that a response lacks, as that of a throttled fetch does.
	errOmitted = fmt.Errorf("the response lacks the partition: %w", kerr.ThrottlingQuotaExceeded)
)

// A Cluster is how a topic is reached. Client may be shared, and needs no options for consuming or
// producing, because records go through plain requests.
type Cluster struct {
	Client *kgo.Client
	// Metadata is asked for the leaders. It can be Client, or a broker that is known to respond.
	Metadata kmsg.Requestor
}

// A route is the metadata of a topic.
type route struct {
	Cluster
	topic   string
	id      [16]byte
	leaders []int32           // by partition; -1 for none
	offline map[int32][]int32 // the replicas of the partitions without a leader
}

// route never creates the topic.
func (c Cluster) route(ctx context.Context, topic string) (*route, error) {
	topics, err := admin.FetchTopics(ctx, c.Metadata, []string{topic})
	if err == nil && len(topics) != 1 {
		err = kerr.UnknownTopicOrPartition
	} else if err == nil {
		err = kerr.ErrorForCode(topics[0].ErrorCode)
	}
	if err != nil {
		return nil, explain(topic, err)
	}
	r := &route{Cluster: c, topic: topic, id: topics[0].TopicID, offline: map[int32][]int32{}, leaders: slices.Repeat([]int32{-1}, len(topics[0].Partitions))}
	for _, p := range topics[0].Partitions {
		if r.has(p.Partition) {
			r.leaders[p.Partition] = p.Leader
		}
		if p.Leader < 0 {
			r.offline[p.Partition] = slices.Sorted(slices.Values(p.Replicas))
		}
	}
	return r, nil
}

// explain keeps the cause, from which the API chooses a status.
func explain(topic string, err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return admin.Explain(err, fmt.Sprintf("not authorized for this operation on topic %q (%s)", topic, admin.ErrorName(err)))
	}
	return admin.TopicError(topic, err, "")
}

func (r *route) has(partition int32) bool { return partition >= 0 && int(partition) < len(r.leaders) }

func (r *route) noSuchPartition(partition int32) error {
	return admin.Explain(kerr.InvalidRequest, fmt.Sprintf("topic %q has no partition %d; its partitions are 0 to %d", r.topic, partition, len(r.leaders)-1))
}

// refresh pauses before a retry, and then learns the current leaders of the known partitions.
func (r *route) refresh(ctx context.Context) error {
	if !kclient.Sleep(ctx, retryPause) {
		return ctx.Err()
	}
	asking, cancel := context.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	fresh, err := r.route(asking, r.topic)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition), isDenied(err):
		return err
	case err != nil:
		return ctx.Err() // the retry goes to the old leaders
	case fresh.id != r.id:
		return admin.Explain(kerr.UnknownTopicID, fmt.Sprintf("topic %q was deleted and recreated", r.topic))
	}
	copy(r.leaders, fresh.leaders)
	r.offline = fresh.offline
	return nil
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.SaslAuthenticationFailed)
}

// A reply is a leader's response for some partitions.
type reply struct {
	partitions []int32
	response   kmsg.Response
	err        error
}

// ask sends a request to each leader of the partitions, all at once. build gets a leader's partitions in
// their given order.
func (r *route) ask(ctx context.Context, timeout time.Duration, partitions []int32, build func([]int32) kmsg.Request) ([]reply, error) {
	byLeader := map[int32][]int32{}
	for _, p := range partitions {
		byLeader[r.leaders[p]] = append(byLeader[r.leaders[p]], p)
	}
	done := make(chan reply, len(byLeader))
	for leader, led := range byLeader {
		if leader < 0 {
			done <- reply{partitions: led, err: errNoLeader}
			continue
		}
		req := build(led)
		go func() {
			// The request outlives ctx: cancelling it would close a connection that others share.
			asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
			defer cancel()
			response, err := r.Client.Broker(int(leader)).Request(asking, req)
			done <- reply{led, response, err}
		}()
	}
	var replies []reply
	for range byLeader {
		select {
		case one := <-done:
			replies = append(replies, one)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return replies, nil
}

// worthRetrying reports whether a read that has failed this often with err should be sent again.
func worthRetrying(err error, failures int) bool {
	if _, responded := errors.AsType[*kerr.Error](err); responded {
		return failures < retriesMax && (kerr.IsRetriable(err) || errors.Is(err, kerr.FencedLeaderEpoch))
	}
	// The connection may have been stale, or its broker replaced.
	return failures < 2 && !errors.Is(err, errNoLeader) && !errors.Is(err, context.DeadlineExceeded)
}

// trouble completes a sentence about a partition whose request has failed.
func (r *route) trouble(partition int32, err error) string {
	leader := r.leaders[partition]
	_, responded := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, errNoLeader):
		if replicas := r.offline[partition]; len(replicas) == 1 {
			return fmt.Sprintf("there is no leader, because broker %d is down", replicas[0])
		}
		return fmt.Sprintf("there is no leader, because the in-sync replicas are down (the replicas are on brokers %s)", prose.FirstNames(r.offline[partition]))
	case errors.Is(err, kclient.ErrUnreadable):
		return err.Error()
	case kclient.IsRemotePending(err):
		return fmt.Sprintf("the leader, broker %d, is still downloading the records from remote storage; try again", leader)
	case responded:
		return fmt.Sprintf("the leader, broker %d, responds with %s", leader, admin.ErrorName(err))
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("the leader, broker %d, does not respond in time", leader)
	}
	return fmt.Sprintf("the request to the leader, broker %d, failed (%v)", leader, err)
}
