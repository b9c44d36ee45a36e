package handler

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
)

// remoteLookupsMax bounds the partitions of one request that are searched in the bucket at once.
const remoteLookupsMax = 64

// A remoteLookup is a partition of a ListOffsets request whose search needs the bucket.
type remoteLookup struct {
	asked            *kmsg.ListOffsetsRequestTopicPartition
	topic, partition int // its indexes in the response
}

// lookUpRemote completes a response. A partition that is not done within the request's timeout gets
// REQUEST_TIMED_OUT.
func (h *Handlers) lookUpRemote(x *server.Exchange, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse, lookups []remoteLookup) {
	timeout := h.Config().Remote.ListOffsetsTimeout
	if x.Version >= 10 && req.TimeoutMillis > 0 {
		timeout = time.Duration(req.TimeoutMillis) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(x.Context(), timeout)
	defer cancel()
	defer x.Resume()
	query := offsetQuery{
		version:   x.Version,
		committed: req.IsolationLevel == readCommitted,
		remote:    h.remoteAccess(x),
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, remoteLookupsMax)
	for _, l := range lookups {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t := &resp.Topics[l.topic]
			found, err := h.findOffset(ctx, query, t.Topic, l.asked)
			t.Partitions[l.partition] = listedOffset(l.asked.Partition, found, err)
		})
	}
	running.Wait()
}
