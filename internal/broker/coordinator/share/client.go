package share

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Topic is the topic of the share coordinator.
const Topic = "__share_group_state"

const (
	// attemptTimeout bounds a request to another broker. It is above the coordinator's commit timeout.
	attemptTimeout = 10 * time.Second
	retryPause     = 50 * time.Millisecond
	// parallelism is how many requests of one DoAll are outstanding, so that they share syncs.
	parallelism = 32
)

// Client takes requests to the coordinator of their share partition. It is safe for concurrent use.
type Client struct {
	Node  ids.NodeID
	Image func() *metadata.Image
	Local *runtime.Runtime
	// Remote sends a request to another broker; nil in a single-node cluster.
	Remote func(context.Context, ids.NodeID, kmsg.Request) (kmsg.Response, error)
}

// Do retries r until a coordinator has decided it or ctx ends; every operation may be repeated. If
// ctx ends first, the error is COORDINATOR_NOT_AVAILABLE, and r may or may not have taken effect.
func (c *Client) Do(ctx context.Context, r *Request) (State, error) {
	for {
		state, err := c.try(ctx, r)
		if !retriable(err) {
			return state, err
		}
		select {
		case <-ctx.Done():
			return State{}, fmt.Errorf("the share coordinator did not respond (%v): %w", err, kerr.CoordinatorNotAvailable)
		case <-time.After(retryPause):
		}
	}
}

// DoAll is Do for many requests. The results are in their order.
func (c *Client) DoAll(ctx context.Context, requests []Request) []Result {
	results := make([]Result, len(requests))
	var running errgroup.Group
	running.SetLimit(parallelism)
	for i := range requests {
		running.Go(func() error {
			results[i].State, results[i].Err = c.Do(ctx, &requests[i])
			return nil
		})
	}
	_ = running.Wait() // the errors are in results
	return results
}

func retriable(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return err != nil && !ok || code == kerr.NotCoordinator || code == kerr.CoordinatorNotAvailable ||
		code == kerr.CoordinatorLoadInProgress || code == kerr.UnknownTopicOrPartition
}

func (c *Client) try(ctx context.Context, r *Request) (State, error) {
	t, ok := c.Image().Topic(Topic)
	switch {
	case ctx.Err() != nil:
		return State{}, ctx.Err()
	case !ok:
		return State{}, fmt.Errorf("topic %s does not exist", Topic)
	}
	number := runtime.PartitionOf(r.Key.String(), len(t.Partitions))
	switch leader := t.Partitions[number].Leader; {
	case leader == c.Node:
		return c.askLocal(ctx, number, r)
	case leader == ids.NoNode || c.Remote == nil:
		return State{}, fmt.Errorf("partition %s-%d has no leader", Topic, number)
	default:
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		resp, err := c.Remote(ctx, leader, r.message())
		if err != nil {
			return State{}, fmt.Errorf("broker %d: %v", leader, err)
		}
		return parseResponse(resp)
	}
}

func (c *Client) askLocal(ctx context.Context, number int32, r *Request) (State, error) {
	done := make(chan Result, 1)
	c.Local.Request(number, r, false, func(response any, err error) { done <- ResultOf(response, err) })
	select {
	case result := <-done:
		return result.State, result.Err
	case <-ctx.Done():
		return State{}, ctx.Err()
	}
}

// ResultOf returns what the runtime has answered to a Request.
func ResultOf(response any, err error) Result {
	if err != nil {
		return Result{Err: err}
	}
	return response.(Result)
}
