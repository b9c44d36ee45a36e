package queue

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// DeadLetterHeaderPrefix begins the headers that say where a dead letter is from (KIP-1191).
	DeadLetterHeaderPrefix = "__dlq.errors."
	// earlierTopicsHeader lists, separated by commas, the topics in which a letter's record was given
	// up before the one that the letter names.
	earlierTopicsHeader = "earlier.topics"
)

// letterWriter turns records of one share partition into dead letters.
type letterWriter struct {
	policy  *Policy
	group   string
	source  ids.TopicPartition
	topicID ids.TopicID
}

// build returns the dead letters for records of source, or nil if there are none, and the offsets that
// got no letter. The letters keep the compression, without which they might be too large.
func (w *letterWriter) build(letters []DeadLetter, source record.Batch, now time.Time) (record.Batch, Unwritten, error) {
	out, unwritten := record.NewBuilder(), unwrittenFor(letters, wire.IncidentDeleted)
	out.ProducerEpoch = record.DeadLetterEpoch
	for r, err := range recordsOf(source) {
		if err != nil {
			return nil, nil, err
		}
		i := slices.IndexFunc(letters, func(l DeadLetter) bool { return l.First <= r.Offset && r.Offset <= l.Last })
		if i < 0 {
			continue
		}
		own, earlier := w.splitHeaders(&r)
		if slices.Contains(earlier, w.policy.DeadLetterTopic) {
			unwritten[r.Offset] = wire.IncidentCircular
			continue
		}
		if !w.policy.CopyRecord {
			r.Key, r.Value, own = nil, nil, nil
		}
		bare := r.Key == nil && r.Value == nil && own == nil
		headers := append(own, w.headers(r.Offset, &letters[i], earlier)...)
		if bare || source.Attributes().Transactional() {
			headers = append(headers, w.identity(source, &r)...)
		}
		out.Append(now.UnixMilli(), r.Key, r.Value, headers...)
		delete(unwritten, r.Offset)
	}
	if out.Count() == 0 {
		return nil, unwritten, nil
	}
	batch, err := out.Build(source.Attributes().Codec())
	return batch, unwritten, err
}

// splitHeaders returns the headers of a record that are its own and, if it is a dead letter itself,
// the topics in which it was given up. A letter that somebody has put back into one of those begins anew.
func (w *letterWriter) splitHeaders(r *record.Record) (own []record.RecordHeader, earlier []string) {
	for h := range r.Headers() {
		switch name, ok := strings.CutPrefix(h.Key, DeadLetterHeaderPrefix); {
		case !ok:
			own = append(own, h)
		case name == "topic" || name == earlierTopicsHeader:
			earlier = append(earlier, strings.Split(string(h.Value), ",")...)
		}
	}
	if slices.Contains(earlier, w.source.Topic) {
		return own, nil
	}
	return own, earlier
}

func letterHeader(name, value string) record.RecordHeader {
	return record.RecordHeader{Key: DeadLetterHeaderPrefix + name, Value: []byte(value)}
}

// identity tells a record from a later one at its offset, after a truncation or in a new topic. A
// redrive needs it to read the record of a letter without a copy, or the outcome of its transaction.
func (w *letterWriter) identity(source record.Batch, r *record.Record) []record.RecordHeader {
	all := []record.RecordHeader{
		letterHeader("topic.id", w.topicID.String()),
		letterHeader("leader.epoch", strconv.Itoa(int(source.LeaderEpoch()))),
		letterHeader("timestamp", strconv.FormatInt(r.Timestamp, 10)),
	}
	if source.Attributes().Transactional() {
		all = append(all, letterHeader("transactional", "true"))
	}
	return all
}

// headers says where a letter is from.
func (w *letterWriter) headers(offset ids.Offset, l *DeadLetter, earlier []string) (all []record.RecordHeader) {
	add := func(name, value string) { all = append(all, letterHeader(name, value)) }
	add("topic", w.source.Topic)
	add("partition", strconv.Itoa(int(w.source.Partition)))
	add("offset", strconv.FormatInt(int64(offset), 10))
	add("group", w.group)
	add("delivery.count", strconv.Itoa(int(l.Deliveries)))
	if l.Rejected {
		add("message", "rejected by the consumer")
	} else {
		add("message", "delivery count limit reached")
	}
	if len(earlier) > 0 {
		add(earlierTopicsHeader, strings.Join(earlier, ","))
	}
	return all
}
