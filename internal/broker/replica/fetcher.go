package replica

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// fetchVersion is the Fetch version that followers use. It has topic ids (KIP-516), sessions
// (KIP-227) and the broker epoch (KIP-903).
const fetchVersion = 17

// Special session ids and epochs (KIP-227).
const (
	noSession           int32 = 0
	initialSessionEpoch int32 = 0 // creates a session, and closes the one that the request names
	firstSessionEpoch   int32 = 1
)

// PartitionKey identifies a partition by topic id.
type PartitionKey struct {
	Topic     ids.TopicID
	Partition int32
}

// FetcherConfig configures a Fetcher.
type FetcherConfig struct {
	Node           ids.NodeID    // this broker
	MaxBytes       int32         // replica.fetch.response.max.bytes
	PartitionBytes int32         // replica.fetch.max.bytes
	MinBytes       int32         // replica.fetch.min.bytes
	MaxWait        time.Duration // replica.fetch.wait.max.ms
	Backoff        time.Duration // replica.fetch.backoff.ms: the longest delay between retries
}

// backoffFirst is the delay after the first failure. Each further failure doubles it. It is short
// because most failures come from an election that one broker has seen before the other.
const backoffFirst = 10 * time.Millisecond

// A Fetcher is the state machine for replicating from one leader. It decides which partitions to
// fetch from which offsets, maintains the incremental fetch session, and interprets the responses.
// It does no I/O and reads no clock, so the simulator runs it too. It is not safe for concurrent
// use; in the broker, a leaderFetcher owns it.
//
// One request is in flight at a time. The owner calls Request, and then Response or Failed. After
// Response, it calls Backoff for each partition whose result it could not apply.
//
// An incremental request names only the partitions whose position differs from what the leader's
// session has, and building it visits only the partitions in changed. Idle partitions therefore
// cost nothing. After any failure of a whole request the leader's session is unknown, and the next
// request is a full one.
//
// Java: AbstractFetcherThread and FetchSessionHandler.
type Fetcher struct {
	cfg FetcherConfig

	partitions map[PartitionKey]*fetchState
	order      []*fetchState // for full requests, least recently served first
	changed    []*fetchState // partitions whose session entry may need an update, each once

	session      int32 // the last session id from the leader, or noSession
	sessionEpoch int32 // of the next request
	sessionSize  int   // partitions in the session
	brokerEpoch  int64 // of the last request

	failures int       // consecutive failures of whole requests
	retryAt  time.Time // no request is sent before this time
}

// fetchState is the fetch state of one partition.
type fetchState struct {
	key     PartitionKey
	epoch   ids.LeaderEpoch
	removed bool // no longer followed, and to be removed from the session

	inSession bool // in the leader's session, or in the request in flight
	sent      sentFetch
	marked    bool // in Fetcher.changed

	failures    int       // consecutive failures
	applyFailed bool      // the last response had no error, but could not be applied
	retryAt     time.Time // the partition is not fetched before this time
}

// sentFetch is a partition's entry in the last request that named it.
type sentFetch struct {
	epoch     ids.LeaderEpoch
	end       ids.Offset
	lastEpoch ids.LeaderEpoch
	start     ids.Offset
	maxBytes  int32
}

// PartitionResponse is one partition of a fetch response. It has at most one of an error, a
// restart, a diverging epoch and records.
type PartitionResponse struct {
	Key PartitionKey
	partition.FetchedRecords
	Diverging *partition.DivergingEpoch
	Restart   bool // From is out of range; the leader's log starts at LogStart
	// Refetch is set with Restart if From is in range, but the follower has missed tombstones or
	// markers, or lacks the leader's first records.
	Refetch bool
	Err     error
	// Failures is how often the partition has failed or been delayed in a row, including Err.
	Failures int
}

// NewFetcher returns a Fetcher with no partitions.
func NewFetcher(cfg FetcherConfig) *Fetcher {
	return &Fetcher{cfg: cfg, partitions: map[PartitionKey]*fetchState{}}
}

// Follow adds a partition, or updates its leader epoch.
func (f *Fetcher) Follow(key PartitionKey, epoch ids.LeaderEpoch) {
	p := f.partitions[key]
	if p == nil {
		p = &fetchState{key: key}
		f.partitions[key] = p
		f.order = append(f.order, p)
	}
	p.epoch = epoch
	p.removed = false
	p.failures = 0
	p.applyFailed = false
	p.retryAt = time.Time{}
	f.markChanged(p)
}

// Unfollow removes a partition.
func (f *Fetcher) Unfollow(key PartitionKey) {
	if p := f.partitions[key]; p != nil {
		p.removed = true
		f.markChanged(p)
	}
}

func (f *Fetcher) markChanged(p *fetchState) {
	if !p.marked {
		p.marked = true
		f.changed = append(f.changed, p)
	}
}

// Response processes the response to the last request, and returns the result for each partition.
// The batches alias resp.
func (f *Fetcher) Response(now time.Time, resp *kmsg.FetchResponse) []PartitionResponse {
	if resp.ErrorCode != 0 {
		// This is usually a session error, so retry at once with a new session. Back off if it
		// repeats.
		f.failed(now, f.failures)
		return nil
	}
	f.failures = 0
	var out []PartitionResponse
	served := false
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := f.partitions[PartitionKey{Topic: t.TopicID, Partition: t.Partitions[j].Partition}]
			if p == nil || p.removed || !p.inSession || p.sent.epoch != p.epoch {
				continue
			}
			f.markChanged(p)
			result := p.parseResponse(&t.Partitions[j])
			if result.Err != nil {
				p.backOff(now, f.cfg.Backoff)
			} else if !p.applyFailed {
				p.failures = 0
			}
			p.applyFailed = false
			result.Failures = p.failures
			served = served || len(result.Batches) > 0
			out = append(out, result)
		}
	}
	f.nextInSession(resp.SessionID)
	if served && f.sessionEpoch == initialSessionEpoch {
		f.rotate(out)
	}
	return out
}

// nextInSession advances to the next epoch of the session that the leader returned, which may be
// noSession.
func (f *Fetcher) nextInSession(id int32) {
	f.session = id
	switch {
	case id == noSession:
		f.sessionEpoch = initialSessionEpoch
	case f.sessionEpoch == math.MaxInt32:
		f.sessionEpoch = firstSessionEpoch
	default:
		f.sessionEpoch++
	}
}

// rotate moves the partitions that returned records to the end, so that the others get the space in
// the next response first.
func (f *Fetcher) rotate(results []PartitionResponse) {
	served := make(map[PartitionKey]bool, len(results))
	for i := range results {
		served[results[i].Key] = len(results[i].Batches) > 0
	}
	slices.SortStableFunc(f.order, func(a, b *fetchState) int {
		switch {
		case served[a.key] == served[b.key]:
			return 0
		case served[a.key]:
			return 1
		}
		return -1
	})
}

// parseResponse interprets one partition of a response.
func (p *fetchState) parseResponse(in *kmsg.FetchResponseTopicPartition) PartitionResponse {
	a := PartitionResponse{Key: p.key}
	a.Epoch = p.sent.epoch
	a.From = p.sent.end
	a.LogStart = ids.Offset(in.LogStartOffset)
	switch err := kerr.ErrorForCode(in.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange) && in.LogStartOffset >= 0:
		a.Restart = true
		a.Refetch = in.HighWatermark >= 0
	case err != nil:
		a.Err = err
	case in.DivergingEpoch.EndOffset >= 0:
		a.Diverging = &partition.DivergingEpoch{
			Epoch: ids.LeaderEpoch(in.DivergingEpoch.Epoch),
			End:   ids.Offset(in.DivergingEpoch.EndOffset),
		}
	default:
		a.Batches = in.RecordBatches
		a.HighWatermark = ids.Offset(in.HighWatermark)
	}
	return a
}

// Failed records that the last request got no response. The leader may or may not have processed
// it, so the next request starts a new session.
func (f *Fetcher) Failed(now time.Time) { f.failed(now, f.failures+1) }

func (f *Fetcher) failed(now time.Time, pauses int) {
	f.failures++
	f.sessionEpoch = initialSessionEpoch
	if pauses > 0 {
		f.retryAt = now.Add(backoff(pauses, f.cfg.Backoff))
	}
}

// Backoff delays the fetching of a partition whose response could not be applied. It reports
// whether this is the first failure in a row.
func (f *Fetcher) Backoff(key PartitionKey, now time.Time) (first bool) {
	p := f.partitions[key]
	if p == nil || p.removed { // removed while the response was applied
		return false
	}
	p.applyFailed = true
	p.backOff(now, f.cfg.Backoff)
	f.markChanged(p)
	return p.failures == 1
}

func (p *fetchState) backOff(now time.Time, longest time.Duration) {
	p.failures++
	p.retryAt = now.Add(backoff(p.failures, longest))
}

func backoff(failures int, longest time.Duration) time.Duration {
	return min(longest, backoffFirst<<min(failures-1, 20))
}
