package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	// A chunk of letters is written back, and then noted in the ledger. A crash in between repeats it.
	chunkLetters = 500
	chunkBytes   = 512 << 10 // of memory
	// redriveBatchBytes is above any usual max.message.bytes, so that the broker decides what fits.
	redriveBatchBytes = 64 << 20
	refusalsListed    = 10
)

// RedriveOptions are what Redrive needs of the client that the letters were opened with.
func RedriveOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(redriveBatchBytes),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.AllowIdempotentProduceCancellation(),
		kgo.UnknownTopicRetries(-1), // the ledger may be new; the timeout ends the wait
	}
}

// Redriven is the outcome of a redrive.
type Redriven struct {
	DryRun   bool             `json:"dry_run"`
	Topics   map[string]int64 `json:"topics" doc:"The number of letters written back to each."`
	Refused  int64            `json:"refused" doc:"The number of letters that stay dead."`
	Refusals []string         `json:"refusals" doc:"Why, for the first ten."`
	// Doubts name the checks that could not be made.
	Doubts []string `json:"-"`
}

func (r *Redriven) doubt(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Doubts, text) {
		r.Doubts = append(r.Doubts, text)
	}
}

func (r *Redriven) refuse(l *Letter, why error) {
	if r.Refused++; r.Refused <= refusalsListed {
		r.Refusals = append(r.Refusals, fmt.Sprintf("the letter at offset %d of %s-%d: %v", l.Offset, l.Topic, l.Partition, why))
	}
}

// A redrive is one run of Redrive.
type redrive struct {
	*DeadLetters
	Redriven
	read      []string // the topics of the queue
	sources   map[string]*redriveTopic
	unmarked  unmarkedRule
	hasLedger bool
	chunk     []revived
	bytes     int // of chunk

	outcomes   map[TopicPartition]*kclient.Outcomes
	keys       map[TopicPartition]*keyIndex
	keysMemory *budget.Hold
}

// revived is a letter and the record that it becomes.
type revived struct {
	letter *Letter
	record *kgo.Record // its offset is -1 until it is written
}

func (c revived) target() TopicPartition {
	return TopicPartition{Topic: c.record.Topic, Partition: c.record.Partition}
}

// Redrive appends the selected letters to the partitions that they came from, and notes them in the
// ledger, so that no later run repeats them. A run that finds another one's notes of the same letters
// stops, so two at once repeat at most a chunk. The result says what was done, also after an error.
func (d *DeadLetters) Redrive(ctx context.Context, dryRun bool) (Redriven, error) {
	r := &redrive{DeadLetters: d, Redriven: Redriven{DryRun: dryRun, Topics: map[string]int64{}, Refusals: []string{}}}
	r.read, r.sources = d.queue.Topics(), make(map[string]*redriveTopic)
	r.outcomes = make(map[TopicPartition]*kclient.Outcomes)
	r.keys = make(map[TopicPartition]*keyIndex)
	r.keysMemory = budget.Memory.Hold(ctx)
	defer r.keysMemory.Release()
	err := d.Each(ctx, func(l *Letter) error { return r.add(ctx, l) })
	if err == nil {
		err = r.flush(ctx)
	}
	return r.Redriven, err
}

func (r *redrive) add(ctx context.Context, l *Letter) error {
	record, err := r.revive(ctx, l)
	switch why, refused := errors.AsType[refusal](err); {
	case refused:
		r.refuse(l, why)
		return nil
	case err != nil:
		return err
	case r.DryRun:
		r.Topics[l.Source.Topic]++
		return nil
	}
	r.bytes += kclient.Cost(l.Record)
	if l.bare() {
		r.bytes += kclient.Cost(record)
	}
	if r.chunk = append(r.chunk, revived{l, record}); len(r.chunk) < chunkLetters && r.bytes < chunkBytes {
		return nil
	}
	return r.flush(ctx)
}

// revive returns the record to write for a letter, or a refusal.
func (r *redrive) revive(ctx context.Context, l *Letter) (*kgo.Record, error) {
	source, err := r.source(ctx, l)
	if err != nil {
		return nil, err
	}
	original, err := r.original(ctx, l, source)
	if err != nil {
		return nil, err
	}
	if err := r.checkOutcome(ctx, l, source); err != nil {
		return nil, err
	}
	record := &kgo.Record{Topic: l.Source.Topic, Key: original.Key, Value: original.Value, Offset: -1}
	record.Partition = source.partitionFor(record, l.Source.Partition)
	for _, h := range original.Headers {
		if !isLetterHeader(h) && h.Key != "moldau.deliver.at" && h.Key != "moldau.deliver.after" {
			record.Headers = append(record.Headers, h)
		}
	}
	return record, r.checkLatest(ctx, l, source, record)
}

func isLetterHeader(h kgo.RecordHeader) bool { return strings.HasPrefix(h.Key, letterHeaderPrefix) }

// flush writes the chunk. Once it has begun, cancelling ctx does not keep it from noting what it wrote.
func (r *redrive) flush(ctx context.Context) error {
	chunk := r.chunk
	if r.chunk, r.bytes = nil, 0; len(chunk) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	if err := r.prepareLedger(ctx); err != nil {
		return fmt.Errorf("nothing was redriven, because topic %q, which lists the redriven letters, cannot be written: %w", r.ledger(), err)
	}
	if !r.IncludeRedriven { // another run may have noted some since they were read
		chunk = slices.DeleteFunc(chunk, func(c revived) bool { return r.redriven[letterID{c.letter.Partition, c.letter.Offset}] })
	}
	chunk, err := r.dropStale(ctx, chunk)
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	written := make(map[int32][]int64)
	err = r.write(ctx, chunk, written)
	twice, noteErr := r.note(ctx, written)
	err = errors.Join(err, r.checkReplaced(ctx, chunk))
	if twice > 0 && !r.IncludeRedriven {
		return errors.Join(err, fmt.Errorf("another redrive is running, and %d letters were written by both; run it again when that has ended", twice))
	}
	if noteErr != nil {
		return errors.Join(err, fmt.Errorf("writing to topic %q: %w; another run may redrive up to %d letters again", r.ledger(), noteErr, len(chunk)))
	}
	return err
}

// write produces the records of a chunk, and adds the offsets of the letters that it wrote to written.
func (r *redrive) write(ctx context.Context, chunk []revived, written map[int32][]int64) (err error) {
	records := make([]*kgo.Record, len(chunk))
	for i, c := range chunk {
		records[i] = new(*c.record) // the client changes it, and it may be needed again
	}
	failed := make(map[*kgo.Record]error)
	for _, result := range r.produce(ctx, records...) {
		failed[result.Record] = result.Err
	}
	for i, c := range chunk {
		cause := failed[records[i]]
		tooLarge := errors.Is(cause, kerr.MessageTooLarge) || errors.Is(cause, kerr.RecordListTooLarge)
		switch {
		case cause == nil:
			c.record.Offset = records[i].Offset
			written[c.letter.Partition] = append(written[c.letter.Partition], c.letter.Offset)
			r.Topics[c.record.Topic]++
		case err != nil:
		case tooLarge && len(chunk) > 1:
			err = r.write(ctx, chunk[i:i+1], written)
		case tooLarge:
			r.refuse(c.letter, fmt.Errorf("it is larger than max.message.bytes of topic %q", c.record.Topic))
		default:
			err = fmt.Errorf("writing to %s: %w; run the redrive again for the other letters", c.letter.Source, cause)
		}
	}
	return err
}

func (r *redrive) produce(ctx context.Context, records ...*kgo.Record) kgo.ProduceResults {
	ctx, cancel := context.WithTimeout(ctx, 2*r.timeout) // the partition may have to fail over
	defer cancel()
	return r.client.ProduceSync(ctx, records...)
}

// prepareLedger creates the ledger if necessary, and proves that it can be written.
func (r *redrive) prepareLedger(ctx context.Context) error {
	if r.hasLedger {
		return nil
	}
	if _, _, err := r.locate(ctx, r.ledger()); errors.Is(err, kerr.UnknownTopicOrPartition) {
		creating, cancel := context.WithTimeout(ctx, r.timeout)
		defer cancel()
		keep := map[string]*string{"cleanup.policy": new("delete"), "retention.ms": new("-1"), "retention.bytes": new("-1")}
		created, err := kadm.NewClient(r.client).CreateTopic(creating, 1, -1, keep, r.ledger())
		if err = cmp.Or(err, created.Err); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	r.hasLedger = true
	_, err := r.note(ctx, map[int32][]int64{})
	return err
}

// note adds letters to the ledger, and reads what other runs have added before. It returns how many
// of the letters were in the ledger already.
func (r *redrive) note(ctx context.Context, offsets map[int32][]int64) (known int, err error) {
	value, err := json.Marshal(ledgerEntry{ledgerVersion, r.topicID, offsets})
	if err != nil {
		return 0, err
	}
	entry := &kgo.Record{Topic: r.ledger(), Value: value}
	if err := r.produce(ctx, entry).FirstErr(); err != nil {
		return 0, err
	}
	if r.ledgerEnd < entry.Offset {
		if err := r.scan(ctx, TopicPartition{Topic: r.ledger()}, Range{r.ledgerEnd, entry.Offset}, r.readEntry); err != nil {
			return 0, err
		}
	}
	r.ledgerEnd = entry.Offset + 1
	for partition, all := range offsets {
		for _, offset := range all {
			if r.redriven[letterID{partition, offset}] {
				known++
			}
		}
	}
	return known, r.readEntry(entry)
}
