package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/record"
)

// A redrive writes with the rights of whoever runs it, and anybody who may write to the dead-letter
// topic can put a letter there. So where ACLs are on, a letter needs proof that a broker wrote it.

// markedLettersLevel is the moldau.version from which every broker marks its letters.
const markedLettersLevel = 7

// unmarkedRule is what a redrive does with a letter that lacks the mark of a broker.
type unmarkedRule int

const (
	unmarkedUndecided unmarkedRule = iota
	unmarkedAllowed                // everybody may write to every topic, or the user vouches for it
	unmarkedCompared               // some broker may not mark its letters, so it must equal its record
	unmarkedRefused
)

// A refusal is why one letter stays dead. The redrive goes on with the others.
type refusal struct{ error }

func refusef(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

var errUnverified = refusef("nothing proves that a broker wrote it; if you trust everybody who may write to the dead-letter topic, add --allow-unverified")

// ByBroker reports whether the letter has the mark that only a Moldau broker can give it.
func (l *Letter) ByBroker() bool { return l.ProducerEpoch == int16(record.DeadLetterEpoch) }

// bare reports whether the letter has no copy of its record.
func (l *Letter) bare() bool { return l.Key == nil && l.Value == nil && len(ownHeaders(l.Record)) == 0 }

func ownHeaders(r *kgo.Record) []kgo.RecordHeader {
	return slices.DeleteFunc(slices.Clone(r.Headers), isLetterHeader)
}

// original returns the record that a letter stands for, or a refusal.
func (r *redrive) original(ctx context.Context, l *Letter, source *redriveTopic) (*kgo.Record, error) {
	compare, err := r.needsComparison(ctx, l)
	if err != nil || !compare && !l.bare() {
		return l.Record, err
	}
	found, err := r.readSource(ctx, l, source)
	switch {
	case err != nil:
		return nil, err
	case found == nil && l.bare():
		return nil, refusef("it has no copy of its record, and offset %d of %s no longer exists", l.SourceOffset, l.Source)
	case l.bare():
		return found, r.checkIdentity(l, found)
	case found == nil || !sameContent(found, l.Record):
		return nil, errUnverified
	}
	return l.Record, nil
}

// checkIdentity refuses a letter without a copy unless found is its record. An unclean election gives
// an offset to another record, but never in the same leader epoch.
func (r *redrive) checkIdentity(l *Letter, found *kgo.Record) error {
	epoch, timestamp := letterHeader(l.Record, "leader.epoch"), letterHeader(l.Record, "timestamp")
	switch {
	case epoch == "" && r.AllowUnverified:
		return nil
	case epoch == "":
		return refusef("it has no copy of its record, and nothing proves that offset %d of %s still has the same one; "+
			"look at it with moldau cat, and add --allow-unverified", l.SourceOffset, l.Source)
	case epoch != strconv.Itoa(int(found.LeaderEpoch)) || timestamp != strconv.FormatInt(found.Timestamp.UnixMilli(), 10):
		return refusef("it has no copy of its record, which is gone: the log was truncated, and offset %d of %s now has another record", l.SourceOffset, l.Source)
	}
	return nil
}

func sameContent(a, b *kgo.Record) bool {
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
		slices.EqualFunc(ownHeaders(a), ownHeaders(b), func(x, y kgo.RecordHeader) bool { return x.Key == y.Key && bytes.Equal(x.Value, y.Value) })
}

// readSource returns the record that a letter names, or nil if that is gone.
func (r *redrive) readSource(ctx context.Context, l *Letter, source *redriveTopic) (found *kgo.Record, err error) {
	if !source.mayHave(l) || l.SourceOffset >= source.ranges[l.Source].End {
		return nil, nil
	}
	err = r.scan(ctx, l.Source, Range{l.SourceOffset, l.SourceOffset + 1}, func(rec *kgo.Record) error {
		found = rec
		return nil
	})
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, nil
	}
	return found, err
}

// needsComparison reports whether a letter is redriven only if it equals its record, or refuses it.
func (r *redrive) needsComparison(ctx context.Context, l *Letter) (_ bool, err error) {
	if l.ByBroker() {
		return false, nil
	}
	if r.unmarked == unmarkedUndecided {
		if r.unmarked, err = r.decideUnmarked(ctx); err != nil {
			return false, fmt.Errorf("finding out whether the cluster checks ACLs: %w", err)
		}
	}
	if r.unmarked == unmarkedRefused {
		return false, errUnverified
	}
	return r.unmarked == unmarkedCompared, nil
}

func (r *redrive) decideUnmarked(ctx context.Context) (unmarkedRule, error) {
	if r.AllowUnverified {
		return unmarkedAllowed, nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	acls, err := (&kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &r.queue.DeadLetterTopic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAny,
	}).RequestWith(ctx, r.client)
	if err != nil {
		return unmarkedUndecided, err
	}
	if acls.ErrorCode == kerr.SecurityDisabled.Code {
		return unmarkedAllowed, nil
	}
	versions, err := requestVersions(ctx, r.client, r.client)
	if err != nil {
		return unmarkedUndecided, err
	}
	for _, f := range versions.FinalizedFeatures {
		if f.Name == VersionFeature && f.MaxVersionLevel >= markedLettersLevel {
			return unmarkedRefused, nil
		}
	}
	return unmarkedCompared, nil
}

// redriveTopic is a topic that letters name, as it is now. It has no partitions if it does not exist.
type redriveTopic struct {
	id         string
	partitions int32
	ranges     map[TopicPartition]Range
	compacted  bool // and stale records are not allowed
}

// mayHave reports whether the topic can still have the record that a letter names.
func (t *redriveTopic) mayHave(l *Letter) bool {
	id := letterHeader(l.Record, "topic.id")
	return l.SourceOffset >= 0 && l.Source.Partition < t.partitions && (id == "" || id == t.id)
}

// source returns the topic that a letter is from, or a refusal.
func (r *redrive) source(ctx context.Context, l *Letter) (*redriveTopic, error) {
	name := l.Source.Topic
	if l.Source.Partition < 0 || !l.ByBroker() && !slices.Contains(r.read, name) {
		return nil, refusef("it names partition %d of topic %q, which the queue does not read", l.Source.Partition, name)
	}
	if r.sources[name] == nil {
		id, ranges, err := r.locate(ctx, name)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, TopicError(name, err, "")
		}
		topic := &redriveTopic{id: id, partitions: int32(len(ranges)), ranges: ranges}
		if topic.partitions > 0 && !r.AllowStale {
			if topic.compacted, err = r.isCompacted(ctx, name); err != nil {
				return nil, err
			}
		}
		r.sources[name] = topic
	}
	if r.sources[name].partitions == 0 {
		return nil, refusef("its topic %q no longer exists; create it, and redrive again", name)
	}
	return r.sources[name], nil
}

// partitionFor returns the partition that a record is from. If the topic has come back without that,
// it returns the one that producers choose for its key.
func (t *redriveTopic) partitionFor(rec *kgo.Record, from int32) int32 {
	if from < t.partitions || rec.Key == nil {
		return from % t.partitions
	}
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic(rec.Topic).Partition(rec, int(t.partitions)))
}
