package restore

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/segment"
)

// segmentBytes is the size up to which a segment is filled from a tail. It is built in memory.
const segmentBytes = 16 << 20

// A writer writes the remote logs of topics that have been read and configured.
type writer struct {
	target *bucket.Bucket
	// sourceURL is how the target reaches the source, or "" if they are the same bucket.
	sourceURL string
	// generation is that of the remote logs. Objects in the area Secrets have nextPoint instead.
	generation, nextPoint int64
	// epoch is that of the added batches, and far above all that clients may have seen.
	epoch ids.LeaderEpoch
	// keepProducers lets an old producer find out that records are missing. It must not be set for a
	// topic that is new to running producers, whose first batches would pass for duplicates.
	keepProducers bool
}

// highestEpoch returns the highest leader epoch of the topics that have been read.
func (r *reading) highestEpoch() (highest ids.LeaderEpoch) {
	for _, p := range r.parts() {
		highest = max(highest, p.LeaderEpoch, p.lastEpoch())
	}
	return highest
}

// write returns the topics for the controller. progress may be nil.
func (w writer) write(ctx context.Context, r *reading, progress func(done, total int)) ([]controller.RestoredTopic, error) {
	var topics []controller.RestoredTopic
	results := map[*topic][]controller.RestoredPartition{}
	for _, t := range r.topics {
		results[t] = make([]controller.RestoredPartition, len(t.parts))
		topics = append(topics, controller.RestoredTopic{Name: t.as.name, ID: t.as.id, Replicas: t.Replicas, Configs: t.as.configs, Partitions: results[t]})
	}
	count := newCounter(len(r.parts()), progress)
	err := forEach(ctx, r.parts(), func(ctx context.Context, p *part) error {
		defer count.add(1)
		log, err := w.writeLog(ctx, p)
		results[p.topic][p.key.Number] = controller.RestoredPartition{LeaderEpoch: w.epoch + 1, Log: log}
		return err
	})
	if err != nil {
		return nil, err
	}
	return topics, r.problem()
}

func (w writer) writeLog(ctx context.Context, p *part) (metadata.RemoteLog, error) {
	// A replica that downloads the batches learns their producers from them, whatever the manifest says.
	if p.ForeignProducers || !w.keepProducers && p.topic.as.downloads {
		p.forgetProducers()
	}
	log := metadata.RemoteLog{
		Generation: w.generation,
		Start:      p.Start,
		End:        p.end(),
		LastEpoch:  ids.NoLeaderEpoch,
		Backfill:   p.end(),
		Compacted:  p.topic.as.compacted || p.Cleaned > 0 || p.compaction.Cleaned > 0,
	}
	if log.Start == log.End {
		return log, nil
	}
	key := bucket.Partition{Topic: p.topic.as.id, Number: p.key.Number}
	written, err := w.writeSegments(ctx, p, key)
	if err != nil {
		return log, err
	}
	whole := &bucket.Manifest{
		Partition:  key,
		Start:      ids.NoOffset, // TrimBelow sets it, and trims the epochs
		End:        log.End,
		Compaction: p.compaction,
		Segments:   append(w.borrow(p, key), written...),
		Epochs:     p.epochs,
	}
	if len(p.added) > 0 {
		whole.Epochs = append(slices.Clip(p.epochs), epoch.Entry{Epoch: w.epoch, Start: p.End})
	}
	if w.keepProducers && p.producers.Len() > 0 {
		whole.Producers = p.producers.Snapshot(log.End).Content
	}
	edit := w.target.Edit(whole, w.generation)
	if err := edit.TrimBelow(ctx, p.Start); err != nil {
		return log, err
	}
	m, err := edit.Write(ctx)
	if err != nil {
		return log, err
	}
	log.Manifest = metadata.ManifestID(m.ID)
	log.LastEpoch = m.LastEpoch()
	log.Cleaned = m.Cleaned
	log.Purged = m.Purged
	log.Segments, log.Bytes = m.Size()
	log.Borrowed = m.BorrowedBytes()
	return log, nil
}

// borrow returns the segments as the partition with the given key reaches them from the target.
func (w writer) borrow(p *part, key bucket.Partition) []bucket.Segment {
	segments := slices.Clone(p.segments)
	for i := range segments {
		source := &segments[i].Source
		if source.URL == "" {
			source.URL = w.sourceURL
		}
		if *source == (bucket.Source{Area: bucket.Tiered, Topic: key.Topic}) {
			*source = bucket.Source{} // it is the partition's own
		}
	}
	return segments
}

// writeSegments writes the tail and the added batches.
func (w writer) writeSegments(ctx context.Context, p *part, key bucket.Partition) ([]bucket.Segment, error) {
	s := segmentWriter{
		edit:    w.target.Edit(bucket.EmptyManifest(key, 0), w.generation),
		aborted: p.aborted,
		built:   bucket.NewBuilder(max(p.Start, p.tailFrom)),
	}
	if p.topic.as.encrypted {
		s.edit = w.target.In(bucket.Secrets).Edit(bucket.EmptyManifest(key, 0), w.nextPoint)
		s.source = bucket.Source{Area: bucket.Secrets, Topic: key.Topic}
	}
	s.content = make([]byte, 0, min(p.bytes, p.tailBytes(), segmentBytes))
	for b, err := range p.tail(ctx) {
		if err == nil && b.NextOffset() > p.Start {
			err = s.add(ctx, b)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, b := range p.added {
		b.SetLeaderEpoch(w.epoch)
		if err := s.add(ctx, b); err != nil {
			return nil, err
		}
	}
	err := s.flush(ctx)
	return s.written, err
}

// A segmentWriter cuts batches into segments.
type segmentWriter struct {
	edit    *bucket.Edit // only its PutSegment is used
	source  bucket.Source
	aborted []segment.AbortedTxn

	built   *bucket.Builder
	content []byte
	written []bucket.Segment
}

func (s *segmentWriter) add(ctx context.Context, b record.Batch) error {
	if len(s.content)+len(b) > segmentBytes {
		if err := s.flush(ctx); err != nil {
			return err
		}
	}
	s.content = append(s.content, b...)
	return s.built.Add(b)
}

func (s *segmentWriter) flush(ctx context.Context) error {
	if len(s.content) == 0 {
		return nil
	}
	written, err := s.edit.PutSegment(ctx, s.built, bytes.NewReader(s.content), s.aborted, time.Now().UnixMilli())
	if err != nil {
		return fmt.Errorf("writing a segment: %w", err)
	}
	written.Source = s.source
	s.written = append(s.written, written)
	s.built = bucket.NewBuilder(written.End)
	s.content = s.content[:0]
	return nil
}
