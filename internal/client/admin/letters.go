package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
)

const (
	// letterHeaderPrefix begins the headers that say where a dead letter is from (KIP-1191).
	letterHeaderPrefix = "__dlq.errors."
	// ledgerSuffix makes the name of the topic that lists the redriven letters of a dead-letter topic.
	// A committed offset would not do: a filter redrives some letters and leaves earlier ones.
	ledgerSuffix  = ".redriven"
	ledgerVersion = 1
)

// A Letter is a record of a dead-letter topic. Whoever may write to that topic chooses its headers,
// so their text must be escaped when it is shown.
type Letter struct {
	*kgo.Record
	Source       TopicPartition // the partition is -1 if its header is malformed
	SourceOffset int64          // -1 if its header is malformed
	Deliveries   string
	Reason       string
}

// letterHeader returns the value of the last dead-letter header with a name.
func letterHeader(r *kgo.Record, name string) string {
	for _, h := range slices.Backward(r.Headers) {
		if rest, ok := strings.CutPrefix(h.Key, letterHeaderPrefix); ok && rest == name {
			return string(h.Value)
		}
	}
	return ""
}

// NewLetter reads the headers of a record of a dead-letter topic.
func NewLetter(r *kgo.Record) *Letter {
	number := func(name string, bits int) int64 {
		n, err := strconv.ParseUint(letterHeader(r, name), 10, bits)
		if err != nil {
			return -1
		}
		return int64(n)
	}
	source := TopicPartition{letterHeader(r, "topic"), int32(number("partition", 31))}
	return &Letter{r, source, number("offset", 62), letterHeader(r, "delivery.count"), letterHeader(r, "message")}
}

// letterID names a letter within its topic.
type letterID struct {
	partition int32
	offset    int64
}

// ledgerEntry is the value of a record of the ledger, in JSON.
type ledgerEntry struct {
	Version int               `json:"version"`
	TopicID string            `json:"topic_id"` // of the dead-letter topic, whose offsets begin anew if it is recreated
	Offsets map[int32][]int64 `json:"offsets"`  // of the redriven letters, by partition
}

// DeadLetters are the letters that one queue had in its dead-letter topic when they were opened.
// Later ones are never read, so a redrive does not chase the records that fail again.
type DeadLetters struct {
	// Select chooses among the letters; nil stands for all.
	Select func(*kgo.Record) (bool, error)
	// IncludeRedriven adds the letters that have been redriven before.
	IncludeRedriven bool
	// AllowUnverified has Redrive take letters that a client may have written, though ACLs are on, and
	// letters without a copy that cannot prove which record they stand for.
	AllowUnverified bool
	// AllowAborted has Redrive take letters whose records are not known to be committed.
	AllowAborted bool
	// AllowStale has Redrive write to a compacted topic though a key has changed since.
	AllowStale bool

	scanner
	queue    *Queue
	topicID  string
	ranges   map[TopicPartition]Range
	redriven map[letterID]bool
	// ledgerEnd is the offset up to which the first partition of the ledger has been read.
	ledgerEnd int64
}

// OpenDeadLetters notes the end of a queue's dead-letter topic, and reads which letters have been
// redriven. The timeout bounds each step here and in the methods, so ctx needs no deadline.
func OpenDeadLetters(ctx context.Context, client *kgo.Client, q *Queue, timeout time.Duration) (*DeadLetters, error) {
	if q.DeadLetterTopic == "" {
		return nil, invalidf("%s", cmp.Or(q.Warning(), "the dead-letter topic is unknown"))
	}
	d := &DeadLetters{scanner: newScanner(client, timeout), queue: q, redriven: make(map[letterID]bool)}
	var err error
	if d.topicID, d.ranges, err = d.locate(ctx, q.DeadLetterTopic); err != nil {
		return nil, TopicError(q.DeadLetterTopic, err, "")
	}
	_, ledger, err := d.locate(ctx, d.ledger())
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, TopicError(d.ledger(), err, "")
	}
	memory := budget.Memory.Hold(ctx)
	defer func() { context.AfterFunc(ctx, memory.Release) }()
	read := func(r *kgo.Record) error {
		const letterBytes = 48 // in d.redriven; the text of an offset can have 2 bytes
		if err := memory.Resize(ctx, letterBytes*int64(len(d.redriven)+len(r.Value)/2)); err != nil {
			return fmt.Errorf("reading the list of redriven letters in topic %q: %w", r.Topic, err)
		}
		return d.readEntry(r)
	}
	d.ledgerEnd = ledger[TopicPartition{Topic: d.ledger()}].End
	for p, r := range ledger {
		if err := d.scan(ctx, p, r, read); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func (d *DeadLetters) ledger() string { return d.queue.DeadLetterTopic + ledgerSuffix }

// locate returns the id of a topic and the ranges of its partitions.
func (d *DeadLetters) locate(ctx context.Context, topic string) (string, map[TopicPartition]Range, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	topics, err := FetchTopics(ctx, d.client, []string{topic})
	if err != nil || len(topics) != 1 {
		return "", nil, cmp.Or(err, errors.New("the metadata response does not mention it"))
	}
	if err := kerr.ErrorForCode(topics[0].ErrorCode); err != nil {
		return "", nil, err
	}
	d.ids[topic] = topics[0].TopicID
	partitions := make([]TopicPartition, len(topics[0].Partitions))
	for i := range partitions {
		partitions[i] = TopicPartition{topic, int32(i)}
	}
	ranges, err := ListRanges(ctx, d.client, partitions)
	return UUIDText(topics[0].TopicID), ranges, err
}

func (d *DeadLetters) readEntry(r *kgo.Record) error {
	var e ledgerEntry
	if err := json.Unmarshal(r.Value, &e); err != nil || e.Version != ledgerVersion {
		return invalidf("offset %d of topic %q is not a list of redriven letters that this release can read; "+
			"use a later release, or, if something else writes to that topic, choose another dead-letter topic", r.Offset, r.Topic)
	}
	if e.TopicID == d.topicID {
		for partition, offsets := range e.Offsets {
			for _, offset := range offsets {
				d.redriven[letterID{partition, offset}] = true
			}
		}
	}
	return nil
}

// Each calls each for the selected letters, partition by partition, until that fails. Other queues'
// letters in the topic are left out.
func (d *DeadLetters) Each(ctx context.Context, each func(*Letter) error) error {
	for _, p := range sortedPartitions(d.ranges) {
		err := d.scan(ctx, p, d.ranges[p], func(r *kgo.Record) error {
			if letterHeader(r, "group") != d.queue.Name || !d.IncludeRedriven && d.redriven[letterID{r.Partition, r.Offset}] {
				return nil
			}
			if d.Select != nil {
				if selected, err := d.Select(r); !selected {
					return err
				}
			}
			return each(NewLetter(r))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// LetterCount is how many letters of a queue are from one topic.
type LetterCount struct {
	Queue           string `json:"queue"`
	DeadLetterTopic string `json:"dead_letter_topic"`
	Topic           string `json:"topic"` // "" if there are no letters
	Letters         int64  `json:"letters"`
	OldestMs        *int64 `json:"oldest_timestamp_ms"`
}

// Count counts the selected letters by their source topic. It returns at least one element.
func (d *DeadLetters) Count(ctx context.Context) ([]LetterCount, error) {
	none := LetterCount{Queue: d.queue.Name, DeadLetterTopic: d.queue.DeadLetterTopic}
	byTopic := make(map[string]LetterCount)
	err := d.Each(ctx, func(l *Letter) error {
		c := cmp.Or(byTopic[l.Source.Topic], none)
		if ms := l.Timestamp.UnixMilli(); c.OldestMs == nil || ms < *c.OldestMs {
			c.OldestMs = &ms
		}
		c.Topic, c.Letters = l.Source.Topic, c.Letters+1
		byTopic[c.Topic] = c
		return nil
	})
	if len(byTopic) == 0 {
		return []LetterCount{none}, err
	}
	return slices.SortedFunc(maps.Values(byTopic), func(a, b LetterCount) int { return strings.Compare(a.Topic, b.Topic) }), err
}
