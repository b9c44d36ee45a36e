package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/verify"
)

// verifiedPipeline implements [verify.Pipeline]. It reads topics and the group with the sink's rights.
type verifiedPipeline struct {
	*Verification
	options []kgo.Opt
	admin   *kadm.Client
	keys    connect.Converter

	offsetTopics  []*store.Offsets
	releaseTopics func()
}

func (v *Verification) openPipeline(ctx context.Context) (_ *verifiedPipeline, err error) {
	p := &verifiedPipeline{Verification: v}
	if p.options, err = v.w.clientOf(v.sink); err != nil {
		return nil, err
	}
	if p.offsetTopics, p.releaseTopics, err = v.w.offsetTopics(ctx, v.source); err != nil {
		return nil, err
	}
	// Metadata is cached for its least age, and would hide a new partition for that long.
	if p.admin, err = kadm.NewOptClient(append(slices.Clip(p.options), kgo.MetadataMinAge(10*time.Millisecond))...); err != nil {
		p.releaseTopics()
		return nil, err
	}
	if p.keys, err = v.sink.Key.Plugin.NewConverter(v.sink.Key.Config, connect.PartKey); err != nil {
		p.admin.Close()
		p.releaseTopics()
		return nil, err
	}
	return p, nil
}

func (p *verifiedPipeline) close() {
	closePlugin(p.keys)
	p.admin.Close()
	p.releaseTopics()
}

func closePlugin(plugin any) {
	if closer, ok := plugin.(io.Closer); ok {
		_ = closer.Close() // it has written nothing
	}
}

func (p *verifiedPipeline) CheckRunning(ctx context.Context) error {
	if err := p.w.statuses.Sync(ctx); err != nil {
		return err
	}
	for id, status := range p.w.statuses.All() {
		halted := slices.Contains([]store.State{store.StateFailed, store.StatePaused, store.StateStopped}, status.State)
		if halted && (id.Connector == p.source.Name || id.Connector == p.sink.Name) {
			return fmt.Errorf("connector %s is %s; see its status", id.Connector, strings.ToLower(string(status.State)))
		}
	}
	return nil
}

func (p *verifiedPipeline) SourceOffsets(ctx context.Context) ([]connect.SourceOffset, error) {
	return store.Read(ctx, p.source.Name, p.offsetTopics...)
}

func (p *verifiedPipeline) SinkOffsets(ctx context.Context, topic string) (verify.Offsets, error) {
	var fetched kadm.OffsetResponses
	err := p.retry(ctx, func() (err error) {
		fetched, err = p.admin.FetchOffsets(ctx, p.sink.ConsumerGroup())
		return cmp.Or(err, fetched.Error())
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("reading the offsets of group %q: %w", p.sink.ConsumerGroup(), err)
	}
	offsets := verify.Offsets{}
	for partition, o := range fetched[topic] {
		offsets[partition] = max(o.At, 0)
	}
	return offsets, nil
}

func (p *verifiedPipeline) EndOffsets(ctx context.Context, topic string) (verify.Offsets, error) {
	offsets := verify.Offsets{}
	err := p.retry(ctx, func() error {
		listed, err := p.admin.ListEndOffsets(ctx, topic)
		if errors.Is(listed[topic][-1].Err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		for partition, o := range listed[topic] {
			offsets[partition] = o.Offset
		}
		return cmp.Or(err, listed.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("reading the end of topic %q: %w", topic, err)
	}
	return offsets, nil
}

// retry gets past a change of leader, but does not wait for a cluster that is down.
func (p *verifiedPipeline) retry(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, validateTimeout)
	defer cancel()
	return kclient.Retry(ctx, kclient.Transient, try)
}

// Keys also reads aborted records and markers, so that it reaches the end of each partition.
func (p *verifiedPipeline) Keys(ctx context.Context, topic string, from, to verify.Offsets, each func(connect.Data)) error {
	unread := map[int32]kgo.Offset{}
	for partition, end := range to {
		if from[partition] < end {
			unread[partition] = kgo.NewOffset().At(from[partition])
		}
	}
	if len(unread) == 0 {
		return nil
	}
	client, err := kgo.NewClient(slices.Concat(p.options, kclient.Consumer(), []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: maps.Clone(unread)}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.KeepControlRecords(),
		kgo.FetchMaxBytes(4 << 20),
	})...)
	if err != nil {
		return err
	}
	defer client.Close()
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return kclient.Explain(err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset >= to[r.Partition]-1 {
				delete(unread, r.Partition)
			}
			if r.Offset < to[r.Partition] && !r.Attrs.IsControl() {
				each(p.decodeKey(ctx, r))
			}
		}
	}
	return nil
}

func (p *verifiedPipeline) decodeKey(ctx context.Context, r *kgo.Record) connect.Data {
	key, err := p.keys.Decode(ctx, r.Topic, r.Key)
	if err != nil {
		return connect.Data{}
	}
	return key
}
