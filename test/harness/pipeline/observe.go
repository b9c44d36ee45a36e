package pipeline

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/harness/history"
)

const (
	// endKey is the key of the last record of each output partition, which is in no transaction. A
	// read_committed consumer gets it only when every transaction before it has ended.
	endKey = "end"

	fetchOffsetsEvery   = time.Second
	fetchOffsetsTimeout = 10 * time.Second
)

// outputValue is the value of an output record, as JSON.
type outputValue struct {
	Txn   string
	Input history.Input
}

func (p *Pipeline) newConsumer(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(p.cfg.Options, opts, []kgo.Opt{
		kgo.ConsumeTopics(OutputTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	})...)
}

// readOutput passes on the output until it has reached the end record of every partition.
func readOutput(ctx context.Context, cl *kgo.Client, got func(history.Output)) error {
	ended := make(map[int32]bool)
	for len(ended) < outputPartitions {
		if ctx.Err() != nil {
			return fmt.Errorf("only partitions %v of %s were read to the end; a transaction may be hanging: %w",
				slices.Sorted(maps.Keys(ended)), OutputTopic, ctx.Err())
		}
		for r := range cl.PollFetches(ctx).RecordsAll() {
			if string(r.Key) == endKey {
				ended[r.Partition] = true
				continue
			}
			var v outputValue
			if err := json.Unmarshal(r.Value, &v); err != nil {
				return fmt.Errorf("%s-%d at offset %d: %w", OutputTopic, r.Partition, r.Offset, err)
			}
			got(history.Output{Partition: r.Partition, Offset: r.Offset, Txn: v.Txn, Input: v.Input})
		}
	}
	return nil
}

func (p *Pipeline) readLive(ctx context.Context) {
	defer close(p.liveDone)
	p.fail(readOutput(ctx, p.client, func(out history.Output) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.history.Live = append(p.mu.history.Live, out)
		p.mu.copied[out.Partition][out.Input.Partition] = out.Input.Offset + 1
	}))
}

// readFinal writes the end records, reads all output with a new consumer, and waits for the live one.
func (p *Pipeline) readFinal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()
	for partition := range int32(outputPartitions) {
		p.client.Produce(ctx, &kgo.Record{Topic: OutputTopic, Partition: partition, Key: []byte(endKey)}, func(_ *kgo.Record, err error) { p.fail(err) })
	}
	cl, err := p.newConsumer()
	if err != nil {
		return err
	}
	defer cl.Close()
	var final []history.Output
	if err := readOutput(ctx, cl, func(out history.Output) { final = append(final, out) }); err != nil {
		return err
	}
	select {
	case <-p.liveDone:
	case <-ctx.Done():
		return errors.New("the consumer that ran during the faults did not reach the end of the output")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.history.Final = final
	return nil
}

func (p *Pipeline) watchOffsets(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, fetchOffsetsEvery) {
		before := len(p.History().Events)
		if offsets, err := p.fetchOffsets(ctx); err == nil {
			p.mu.Lock()
			p.mu.history.Fetches = append(p.mu.history.Fetches, history.OffsetFetch{EventsBefore: before, Offsets: offsets})
			p.mu.Unlock()
		}
	}
}

func (p *Pipeline) fetchFinalOffsets(ctx context.Context) error {
	offsets, err := p.fetchOffsets(ctx)
	if err != nil {
		return err
	}
	if len(offsets) < inputPartitions {
		return fmt.Errorf("only the offsets %+v are stable", offsets)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.history.FinalOffsets = offsets
	return nil
}

// fetchOffsets returns the group's stable offsets. It uses a new client, which looks up the
// coordinator as a restarted processor would.
func (p *Pipeline) fetchOffsets(ctx context.Context) ([]history.GroupOffset, error) {
	cl, err := kgo.NewClient(p.cfg.Options...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, fetchOffsetsTimeout)
	defer cancel()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = Group, true
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: InputTopic}}
	for partition := range int32(inputPartitions) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	var offsets []history.GroupOffset
	for _, t := range resp.Topics {
		for _, o := range t.Partitions {
			if o.ErrorCode == 0 {
				offsets = append(offsets, history.GroupOffset{Partition: o.Partition, Offset: o.Offset, Txn: *cmp.Or(o.Metadata, new(string))})
			}
		}
	}
	return offsets, kerr.ErrorForCode(resp.ErrorCode)
}
