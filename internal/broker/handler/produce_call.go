package handler

import (
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/log"
)

// A produceCall holds the state of one produce request, from its first stage to its response. It is
// owned by the connection's goroutine until it waits, and then by the goroutine that completes the
// wait. Calls are pooled, so that a request allocates nothing.
type produceCall struct {
	h       *Handlers
	x       *server.Exchange
	topics  []produceTopic
	batches []produceBatch // of all topics, in the order of the request
	names   []byte         // holds the topics' names, which outlive the bytes of the request
	wait    *partition.CommitWait

	hints        leaderHints
	retry        metadataRetry
	grants       *grants          // of the connection
	rejected     *rejectedBatches // of the connection; nil if there are none
	limits       record.Limits    // for the current batch
	failed       error            // the first error, for acks=0, which can only close the connection
	messageBytes int              // of the error messages so far
	waited       bool             // the response was deferred
}

// produceTopic is one topic of a request. It has a name or an id, depending on the version.
type produceTopic struct {
	name    []byte
	id      ids.TopicID
	batches int
}

// produceBatch is one partition of a request. A stage skips it once it has an error.
type produceBatch struct {
	topic     int    // index in produceCall.topics
	records   []byte // aliases the request; nil after the append stage
	partition *partition.Partition
	guard     log.TxnGuard
	err       error // until the append stage puts it into out
	awaited   int   // index in produceCall.wait, or notAwaited
	out       wire.ProducePartitionResponse
}

const notAwaited = -1

// pooledBatchesMax is the largest number of batches for which a call is returned to the pool.
const pooledBatchesMax = 4096

// produceCallPool holds calls that are no longer referenced.
type produceCallPool struct{ calls sync.Pool }

func (p *produceCallPool) get(h *Handlers, x *server.Exchange) *produceCall {
	c, ok := p.calls.Get().(*produceCall)
	if !ok {
		c = &produceCall{h: h}
		c.wait = partition.NewCommitWait(h.lease(), c.finish)
	}
	c.x = x
	return c
}

func (c *produceCall) recycle() {
	if !c.wait.Reset() || max(cap(c.batches), cap(c.topics)) > pooledBatchesMax {
		return
	}
	clear(c.topics)
	clear(c.batches)
	*c = produceCall{
		h:       c.h,
		wait:    c.wait,
		topics:  c.topics[:0],
		batches: c.batches[:0],
		names:   c.names[:0],
		hints:   leaderHints{nodes: c.hints.nodes[:0]},
	}
	c.h.produceCalls.calls.Put(c)
}

// addTopic returns the index of the topic.
func (c *produceCall) addTopic(t *wire.ProduceTopics) int {
	start := len(c.names)
	c.names = append(c.names, t.Name...)
	c.topics = append(c.topics, produceTopic{name: c.names[start:], id: t.ID, batches: t.PartitionCount})
	return len(c.topics) - 1
}

// addBatch returns a pointer that is valid until the next call.
func (c *produceCall) addBatch(topic int, p *wire.ProducePartitions) *produceBatch {
	c.batches = append(c.batches, produceBatch{
		topic: topic, records: p.Records, awaited: notAwaited,
		out: wire.ProducePartitionResponse{
			Partition:       p.Partition,
			BaseOffset:      -1,
			LogAppendTimeMs: -1,
			LogStartOffset:  -1,
		},
	})
	return &c.batches[len(c.batches)-1]
}

// finishWithoutResponse ends a request with acks=0. An error closes the connection, which is the
// only way to signal it to the client.
func (c *produceCall) finishWithoutResponse() {
	x := c.x
	failed := c.failed
	c.recycle()
	if failed != nil {
		x.RecordError(code(failed))
		x.Close(fmt.Errorf("a produce request with acks=0 failed: %w", failed))
		return
	}
	x.NoReply()
}

// await responds once every append with acks=all is committed. If they already are, it responds
// before it returns. Otherwise it defers the response.
func (c *produceCall) await(timeout time.Duration) {
	if c.wait.Register() {
		c.finish()
		return
	}
	c.waited = true
	c.x.Defer()
	c.x.FreeBody()
	c.wait.Await(timeout)
}

// finish copies the outcomes of the wait to the response, and sends it.
func (c *produceCall) finish() {
	lost := false
	for i := range c.batches {
		b := &c.batches[i]
		if b.awaited == notAwaited {
			continue
		}
		if err := c.wait.Err(b.awaited); err != nil {
			b.out.ErrorCode = code(err)
			b.out.BaseOffset = ids.NoOffset
			lost = lost || b.out.ErrorCode == kerr.NotLeaderForPartition.Code
		}
	}
	switch {
	case !lost || c.x.Version < wire.ProduceLeaderHints:
		c.respond()
	case c.waited:
		// This goroutine may be the one that is applying the metadata with the new leader, so it
		// must not wait for that metadata.
		go c.respondWithNewLeaders()
	default:
		c.respondWithNewLeaders()
	}
}

func (c *produceCall) respondWithNewLeaders() {
	c.h.catchUp(c.x)
	c.respond()
}

// respond encodes the response and sends it.
func (c *produceCall) respond() {
	x := c.x
	batches := c.batches
	body := wire.AppendProduceResponse(x.Buffer(), x.Version, len(c.topics))
	for i := range c.topics {
		t := &c.topics[i]
		body = wire.AppendProduceTopic(body, x.Version, t.name, t.id, t.batches)
		for j := range batches[:t.batches] {
			b := &batches[j]
			b.out.CurrentLeader = c.leaderHint(t, b)
			x.RecordError(b.out.ErrorCode)
			body = wire.AppendProducePartition(body, x.Version, &b.out)
		}
		batches = batches[t.batches:]
		body = wire.AppendProduceTopicEnd(body, x.Version)
	}
	body = wire.AppendProduceResponseEnd(body, x.Version, x.ThrottleMillis(), c.hints.nodes)
	c.recycle()
	x.ReplyBody(body, nil)
}
