package admin

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
)

// In a compacted topic a redriven record replaces every other of its key. So it is written only if it
// still is the last one. A key without any record counts as deleted, since tombstones expire.
// A produce has no condition, so a record that arrives between the last check and the write can only be reported.

const (
	allowStaleAdvice = "to write it anyway, add --allow-stale"
	keyIndexBytes    = 64 // of an entry of a keyIndex
)

// ErrReplaced matches the error of a redrive that has written over a newer record in a compacted topic.
var ErrReplaced = errors.New("an older letter has replaced it")

// A keyIndex has the last record of each key of a partition.
type keyIndex struct {
	last map[uint64]lastRecord // by the hash of the key
	end  int64                 // of what has been read
}

type lastRecord struct {
	offset    int64
	valueHash uint64
}

var keyIndexSeed = maphash.MakeSeed()

func indexHash(data []byte) uint64 { return maphash.Bytes(keyIndexSeed, data) }

// isCompacted is false, with a doubt, for a topic whose configs cannot be read.
func (r *redrive) isCompacted(ctx context.Context, topic string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	policies, err := TopicConfig(ctx, r.client, []kmsg.MetadataResponseTopic{{Topic: &topic}}, "cleanup.policy")
	if err == nil && policies[topic] == "" {
		r.doubt("the configs of topic %q cannot be read, which needs DescribeConfigs; if it is compacted, redriven records replace newer ones of their keys", topic)
	}
	return strings.Contains(policies[topic], "compact"), err
}

// checkLatest refuses a letter whose record would replace a newer one, or bring back a deleted key.
func (r *redrive) checkLatest(ctx context.Context, l *Letter, source *redriveTopic, record *kgo.Record) error {
	if !source.compacted || record.Key == nil {
		return nil
	}
	p := TopicPartition{Topic: record.Topic, Partition: record.Partition}
	index, err := r.readKeys(ctx, p, source.ranges[p])
	switch last, found := index.last[indexHash(record.Key)]; {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return refusef("topic %q is compacted, and newer records of its key cannot be found without Read on it; %s", p.Topic, allowStaleAdvice)
	case err != nil:
		return fmt.Errorf("looking for newer records in the compacted topic %q, which --allow-stale leaves out: %w", p.Topic, err)
	case !found:
		return refusef("the compacted topic %q no longer has its key, which may have been deleted; %s", p.Topic, allowStaleAdvice)
	case last != lastRecord{offset: l.SourceOffset, valueHash: indexHash(record.Value)}:
		return refusef("it would replace the newer record of its key at offset %d of %s, which is compacted; %s", last.offset, p, allowStaleAdvice)
	}
	return nil
}

// readKeys adds those offsets to the index of a partition that it has not read yet.
func (r *redrive) readKeys(ctx context.Context, p TopicPartition, offsets Range) (*keyIndex, error) {
	index := r.keys[p]
	if index == nil {
		index = &keyIndex{last: make(map[uint64]lastRecord)}
		r.keys[p] = index
	}
	err := r.scan(ctx, p, Range{Start: max(index.end, offsets.Start), End: offsets.End}, func(rec *kgo.Record) error {
		keys := len(index.last)
		index.last[indexHash(rec.Key)] = lastRecord{offset: rec.Offset, valueHash: indexHash(rec.Value)}
		if len(index.last) == keys {
			return nil
		}
		return r.keysMemory.Grow(ctx, keyIndexBytes)
	})
	if err == nil {
		index.end = max(index.end, offsets.End)
	}
	return index, err
}

// indexedRanges returns the present ranges of the partitions of a chunk that have a keyIndex.
func (r *redrive) indexedRanges(ctx context.Context, chunk []revived) (map[TopicPartition]Range, error) {
	indexed := make(map[TopicPartition]bool)
	for _, c := range chunk {
		if r.keys[c.target()] != nil {
			indexed[c.target()] = true
		}
	}
	if len(indexed) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	return ListRanges(ctx, r.client, sortedPartitions(indexed))
}

// dropStale refuses the letters of a chunk whose keys have been written since they were checked.
func (r *redrive) dropStale(ctx context.Context, chunk []revived) (fresh []revived, _ error) {
	ranges, err := r.indexedRanges(ctx, chunk)
	if err != nil {
		return nil, fmt.Errorf("looking for newer records in a compacted topic, which --allow-stale leaves out: %w", err)
	}
	for _, c := range chunk {
		source := *r.sources[c.record.Topic]
		source.ranges = ranges
		err := r.checkLatest(ctx, c.letter, &source, c.record)
		if why, refused := errors.AsType[refusal](err); refused {
			r.refuse(c.letter, why)
		} else if err != nil {
			return nil, err
		} else {
			fresh = append(fresh, c)
		}
	}
	return fresh, nil
}

// checkReplaced fails if the written records of a chunk have replaced some that arrived after dropStale.
func (r *redrive) checkReplaced(ctx context.Context, chunk []revived) error {
	const unknown = "looking for newer records that the redrive has replaced in a compacted topic: %w"
	ranges, err := r.indexedRanges(ctx, chunk)
	if err != nil {
		return fmt.Errorf(unknown, err)
	}
	var errs []error
	for _, p := range sortedPartitions(ranges) {
		offsets, err := r.replacedOffsets(ctx, p, ranges[p].End, chunk)
		if err != nil {
			errs = append(errs, fmt.Errorf(unknown, err))
		}
		for _, offset := range offsets {
			errs = append(errs, fmt.Errorf("the record at offset %d of %s arrived during the redrive, and %w; "+
				"write it again before compaction removes it: moldau cat %s -p %d --from %d -n 1 -o json | moldau put %[4]s -f json",
				offset, p, ErrReplaced, prose.ShellWord(p.Topic), p.Partition, offset))
		}
	}
	return errors.Join(errs...)
}

// replacedOffsets returns the offsets of other producers' records that only the chunk's follow in their key.
func (r *redrive) replacedOffsets(ctx context.Context, p TopicPartition, end int64, chunk []revived) ([]int64, error) {
	own, keys := make(map[int64]bool), make(map[string]bool)
	for _, c := range chunk {
		if c.target() == p && c.record.Offset >= 0 {
			own[c.record.Offset], keys[string(c.record.Key)] = true, true
			end = max(end, c.record.Offset+1)
		}
	}
	arrived, replaced := make(map[string]int64), make(map[string]int64) // by key
	err := r.scan(ctx, p, Range{Start: r.keys[p].end, End: end}, func(rec *kgo.Record) error {
		key := string(rec.Key)
		switch offset, found := arrived[key]; {
		case own[rec.Offset] && found:
			replaced[key] = offset
		case !own[rec.Offset] && keys[key]:
			arrived[key] = rec.Offset
			delete(replaced, key)
		}
		return nil
	})
	return slices.Sorted(maps.Values(replaced)), err
}
