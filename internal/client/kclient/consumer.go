package kclient

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/record"
)

// fetchBytesMin is the least that a consumer's fetches shrink to.
const fetchBytesMin = 1 << 10

// errDeferred is retriable, so franz-go fetches the batch again and does not report it.
var errDeferred = fmt.Errorf("the response has used its memory: %w", kerr.ThrottlingQuotaExceeded)

// consumers counts the open clients that have the options of Consumer or ShareConsumer.
var consumers atomic.Int64

// Consumer returns options that bound what a consuming client decompresses. They are for one client.
//
// franz-go decodes a whole response at once, and holds two of each broker: one that is being processed,
// and the next. So a response gets half of the client's part of budget.Memory. The batches beyond that
// are fetched again, with smaller fetches. The first batch may take all of budget.Memory; a larger one
// stops its partition with an error that Explain knows.
func Consumer() []kgo.Opt { return new(decompressor).options() }

// ShareConsumer is Consumer for a member of a share group. A record that it has acquired cannot be
// fetched again without counting as a delivery, so a response may take all of budget.Memory. The records
// beyond that are released, and the poll has an error.
func ShareConsumer() []kgo.Opt { return (&decompressor{share: true}).options() }

// Explain adds the limit and a remedy to the error of a poll for a batch that is too large. It returns
// other errors as they are.
func Explain(err error) error {
	if large, ok := errors.AsType[*kgo.ErrDecompressTooLarge](err); ok {
		return &tooLargeError{large}
	}
	if err != nil && strings.HasSuffix(err.Error(), "claimed records with no record bytes") { // see Decompress
		return fmt.Errorf("records were released, because their batches are damaged or take more than %s when they are decoded, which is the limit; "+
			"raise GOMEMLIMIT, or take fewer records at once", prose.Bytes(budget.Memory.Size()))
	}
	return err
}

type tooLargeError struct{ cause *kgo.ErrDecompressTooLarge }

func (e *tooLargeError) Unwrap() error { return e.cause }

func (e *tooLargeError) Error() string {
	return fmt.Sprintf("the batch at offset %d takes more than %s when it is decoded, which is the limit; raise GOMEMLIMIT, or go on from offset %d",
		e.cause.Offset, prose.Bytes(budget.Memory.Size()), e.cause.NextOffset)
}

// A decompressor counts what the latest response of its client has been decoded to.
type decompressor struct {
	share  bool
	client *kgo.Client
	// The client's FetchMaxBytes and FetchMaxPartitionBytes, as they were configured.
	fetchBytesMax, partitionBytes int32

	mu         sync.Mutex
	fetchBytes int32 // the current FetchMaxBytes
	compressed int64 // of the batches that were decoded
	decoded    int64
	deferred   bool // a batch was left for another fetch
}

func (d *decompressor) options() []kgo.Opt {
	return []kgo.Opt{kgo.WithDecompressor(d), kgo.WithHooks(d)}
}

// OnNewClient implements kgo.HookNewClient.
func (d *decompressor) OnNewClient(client *kgo.Client) {
	consumers.Add(1)
	d.client = client
	d.fetchBytesMax = client.OptValue(kgo.FetchMaxBytes).(int32)
	d.partitionBytes = client.OptValue(kgo.FetchMaxPartitionBytes).(int32)
	d.resizeLocked(budget.Memory.Size() / 4) // for batches that are not compressed
}

// OnClientClosed implements kgo.HookClientClosed.
func (d *decompressor) OnClientClosed(*kgo.Client) { consumers.Add(-1) }

// OnBrokerRead implements kgo.HookBrokerRead. It is called before a response is decoded.
func (d *decompressor) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key != kmsg.Fetch.Int16() && key != kmsg.ShareFetch.Int16() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.deferred && 2*d.decoded < d.allowance() {
		d.resizeLocked(min(2*int64(d.fetchBytes), budget.Memory.Size()/4))
	}
	d.compressed, d.decoded, d.deferred = 0, 0, false
}

func (d *decompressor) resizeLocked(fetchBytes int64) {
	d.fetchBytes = int32(min(max(fetchBytes, fetchBytesMin), int64(d.fetchBytesMax)))
	d.client.UpdateFetchMaxBytes(d.fetchBytes, d.partitionBytes)
}

// allowance returns the memory for one response.
func (d *decompressor) allowance() int64 {
	if d.share {
		return budget.Memory.Size()
	}
	return budget.Memory.Size() / (2 * max(1, consumers.Load()))
}

// Decompress implements kgo.Decompressor.
func (d *decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	room, first := d.room()
	out, cost, err := decompress(record.Codec(codec), src, room)
	if err == nil {
		d.add(int64(len(src)), cost)
		return out, nil
	}
	tooLarge := errors.Is(err, record.ErrInflates)
	if tooLarge && !first {
		d.shrink()
	}
	switch {
	case d.share:
		// After an error of the decompressor, franz-go acknowledges the remaining records as gaps, which
		// loses them. It releases those of a batch that it finds empty.
		return nil, nil
	case !tooLarge:
		return nil, err
	case first:
		return nil, kgo.ErrMaxDecompress
	}
	return nil, errDeferred
}

// room returns the memory for the next batch, and whether that is the first of its response.
func (d *decompressor) room() (bytes int64, first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.deferred:
		return 0, false
	case d.decoded == 0:
		return budget.Memory.Size(), true
	}
	return d.allowance() - d.decoded, false
}

func (d *decompressor) add(compressed, decoded int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.compressed += compressed
	d.decoded += decoded
}

// shrink makes the next fetches as large as what has fitted.
func (d *decompressor) shrink() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.deferred = true
	d.resizeLocked(d.compressed)
}

// decompress returns the payload of a batch and the memory that franz-go will take for its records, or
// record.ErrInflates if that is more than room.
func decompress(codec record.Codec, src []byte, room int64) (out []byte, cost int64, err error) {
	if room <= 0 {
		return nil, 0, record.ErrInflates
	}
	if out, err = record.Decompress(codec, src, room); err != nil {
		return nil, 0, err
	}
	// The rest is in the format of Kafka 0.10, whose records are larger than this.
	const oldRecordBytesMin = 26
	records, headers, rest := record.CountRecords(out)
	records += int64(rest / oldRecordBytesMin)
	cost = int64(len(out)) + records*recordOverhead + headers*headerOverhead
	if cost > room {
		return nil, 0, record.ErrInflates
	}
	return out, cost, nil
}
