package task

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/plugins"
)

const (
	errorHeaderPrefix = "__connect.errors."
	// errorLogInterval is how often failed records are logged without errors.log.enable.
	errorLogInterval = 10 * time.Second
	// shownBytesMax is how much of a key or value errors.log.include.messages shows.
	shownBytesMax = 1000
)

// errorPolicy decides what becomes of records that fail. It belongs to the goroutine that processes them.
type errorPolicy struct {
	a        *attempt
	topics   *topics
	loggedAt time.Time
}

func isPanic(err error) bool {
	_, ok := errors.AsType[*plugins.PanicError](err)
	return ok
}

// handle returns an error if the failure of r fails the task. Otherwise it returns the dead letter,
// or nil if there is no topic for those; the caller writes it before it commits an offset beyond r.
// A source's r has no offset.
func (e *errorPolicy) handle(r *kgo.Record, failed *recordError) (*kgo.Record, error) {
	cfg, place := e.a.Connector.Config, fmt.Sprintf("a record for topic %.300q", r.Topic)
	if r.Offset >= 0 {
		place = fmt.Sprintf("the record at offset %d of topic %q, partition %d", r.Offset, r.Topic, r.Partition)
	}
	switch {
	// An error while the task stops is likely the plugin's reaction to that, and not the record's fault.
	case connect.IsRetriable(failed) || isPanic(failed) || e.a.ctx.Err() != nil:
		return nil, fmt.Errorf("%s: %w", place, failed)
	case cfg["errors.tolerance"] != "all":
		return nil, fmt.Errorf("%s: %w; fix the config, or set errors.tolerance=all with errors.deadletterqueue.topic.name to go on without such records", place, failed)
	}
	letter, err := e.deadLetter(r, failed)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; its dead letter cannot be written: %w", place, failed, err)
	}
	if total := e.a.Monitor.Failed.Add(1); cfg.Bool("errors.log.enable") || time.Since(e.loggedAt) > errorLogInterval {
		e.loggedAt = time.Now()
		attrs := []any{"record", place, "err", failed, "dead_letter", letter != nil, "failed_so_far", total}
		if cfg.Bool("errors.log.include.messages") {
			attrs = append(attrs, "key", cut(string(r.Key), shownBytesMax), "value", cut(string(r.Value), shownBytesMax))
		}
		e.a.Logger.Warn("leaving out a record that failed", attrs...)
	}
	return letter, nil
}

func (e *errorPolicy) deadLetter(r *kgo.Record, failed *recordError) (*kgo.Record, error) {
	cfg := e.a.Connector.Config
	name := cfg["errors.deadletterqueue.topic.name"]
	if name == "" {
		return nil, nil
	}
	spec := kclient.NewTopic{Partitions: 1, ReplicationFactor: int16(cfg.Int("errors.deadletterqueue.topic.replication.factor"))}
	topic, err := e.topics.ensure(name, &spec)
	if err != nil {
		return nil, err
	}
	letter := &kgo.Record{Topic: name, Partition: anyPartition, Key: r.Key, Value: r.Value, Headers: slices.Clip(r.Headers)}
	if r.Timestamp.UnixMilli() >= 0 {
		letter.Timestamp = r.Timestamp
	}
	if cfg.Bool("errors.deadletterqueue.context.headers.enable") {
		letter.Headers = append(letter.Headers, e.contextHeaders(r, failed)...)
	}
	// A source's record may have failed for its size, so its dead letter keeps what fits.
	if r.Offset < 0 && batchBytes(letter) > topic.batchBytesMax {
		letter.Headers = append(letter.Headers, errorHeader("truncated.from", strconv.Itoa(len(r.Value))))
		letter.Value = letter.Value[:max(len(letter.Value)-(batchBytes(letter)-topic.batchBytesMax), 0)]
	}
	if err := topic.check(letter); err != nil {
		return nil, err
	}
	e.a.Monitor.DeadLetters.Add(1)
	return letter, nil
}

func (e *errorPolicy) contextHeaders(r *kgo.Record, failed *recordError) []kgo.RecordHeader {
	headers := []kgo.RecordHeader{errorHeader("topic", cut(r.Topic, shownBytesMax))}
	if r.Offset >= 0 {
		headers = append(headers, errorHeader("partition", strconv.Itoa(int(r.Partition))), errorHeader("offset", strconv.FormatInt(r.Offset, 10)))
	}
	return append(headers,
		errorHeader("connector.name", e.a.Connector.Name),
		errorHeader("task.id", strconv.Itoa(e.a.ID)),
		errorHeader("stage", failed.name),
		errorHeader("class.name", failed.class),
		errorHeader("exception.class.name", "org.apache.kafka.connect.errors.DataException"),
		errorHeader("exception.message", cut(e.a.Connector.Redact(failed.Error()), traceBytesMax)),
	)
}

func errorHeader(name, value string) kgo.RecordHeader {
	return kgo.RecordHeader{Key: errorHeaderPrefix + name, Value: []byte(value)}
}

// An unconvertible is the value of a record for which a built-in source has found no value.
type unconvertible interface {
	error
	// Unconverted returns what the source has read, for the dead letter.
	Unconverted() map[string]any
}

// unconverted returns a source's record in a form that needs no converter, for its dead letter.
func unconverted(r *connect.Record) *kgo.Record {
	value := r.Value
	if u, ok := value.Value.(unconvertible); ok {
		value = connect.Data{Value: u.Unconverted()}
	}
	out := &kgo.Record{Topic: r.Topic, Offset: -1, Key: converters.Text(r.Key), Value: converters.Text(value)}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: converters.Text(h.Value)})
	}
	return out
}
