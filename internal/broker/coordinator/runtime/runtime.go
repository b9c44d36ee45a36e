package runtime

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Partitions looks up the partitions on this broker. replica.Table implements it.
type Partitions interface {
	ByName(topic []byte, number int32) (*partition.Partition, error)
}

// Config configures a Runtime.
type Config struct {
	Topic      string // the internal topic
	Partitions Partitions
	// NewShard creates the shard for a partition. batchBytesMax returns the partition's current
	// limit on the size of a batch.
	NewShard func(number int32, batchBytesMax func() int) Shard
	// CommitTimeout is how long a reply may wait for its commit before the request fails with
	// COORDINATOR_NOT_AVAILABLE. Zero means no limit.
	CommitTimeout time.Duration
	// Send delivers one of Effects.Sends and returns its result. It may block, but must return soon
	// after ctx is done. epoch is the shard's leader epoch. It may be nil if shards send nothing.
	Send func(ctx context.Context, epoch ids.LeaderEpoch, message any) (result any)
	// Restoring reports whether a restore has yet to create some topics. No shard is loaded meanwhile,
	// since it would take them for deleted. It may be nil.
	Restoring func() bool

	// DataLoss, if set, lets a load skip invalid records and corrupt ones that no replica has. It
	// is the text that tells the operator the consequences. If it is empty, such a partition stays
	// unloaded.
	DataLoss string
	Logger   *slog.Logger // nil disables logging
}

// Runtime runs one coordinator (of groups, transactions or share state) on this broker. It keeps an
// activeShard for each partition of the coordinator's topic that the broker leads, and routes
// requests to them by partition number. Java: CoordinatorRuntime.
//
// The broker reports changes of leadership with Elected and Resigned. A shard lasts for one leader
// epoch: a new epoch always discards it and loads a new one, since other leaders may have written
// or truncated the log in between.
//
// A Runtime is safe for concurrent use. Its lock guards only the table of shards and is never held
// with another lock, so shards do not block each other.
type Runtime struct {
	cfg Config

	mu struct {
		sync.RWMutex
		shards  map[int32]*activeShard // by partition number, including failed shards
		stopped bool
	}

	// background counts the goroutines that load or send, and the timers that are pending or
	// running.
	background sync.WaitGroup
}

// New returns a runtime without shards.
func New(cfg Config) *Runtime {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	r := &Runtime{cfg: cfg}
	r.mu.shards = map[int32]*activeShard{}
	return r
}

// Elected starts loading a partition that this broker now leads. Until it is loaded, requests fail
// with COORDINATOR_LOAD_IN_PROGRESS. An epoch that is not newer than the current one is ignored.
//
// The partition itself must already be in that epoch.
func (r *Runtime) Elected(number int32, epoch ids.LeaderEpoch) {
	if have := r.lookup(number); have != nil && have.epoch >= epoch {
		return
	}
	p, err := r.cfg.Partitions.ByName([]byte(r.cfg.Topic), number)
	if err != nil {
		r.cfg.Logger.Error("coordinator: elected for a partition that is not open on this broker; its requests are rejected until the next leader election",
			"partition", r.name(number), "epoch", epoch, "err", err)
		r.Resigned(number)
		return
	}
	s := newActiveShard(r, p, number, epoch)
	previous, installed := r.install(s)
	if !installed {
		return
	}
	// Discard the previous shard first. It may be in the middle of an append that the load must
	// see.
	if previous != nil {
		previous.discard()
	}
	go s.load()
}

// install replaces the partition's previous shard with s, unless that has the same or a newer epoch
// or the runtime is stopped. On success it adds s's load to r.background.
func (r *Runtime) install(s *activeShard) (previous *activeShard, installed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous = r.mu.shards[s.number]
	if r.mu.stopped || previous != nil && previous.epoch >= s.epoch {
		return previous, false
	}
	r.mu.shards[s.number] = s
	r.background.Add(1)
	return previous, true
}

// Resigned discards the shard of a partition that this broker no longer leads.
func (r *Runtime) Resigned(number int32) {
	s := r.lookup(number)
	if s == nil {
		return
	}
	s.discard() // before the removal, so that Stop finds every shard that has a timer
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.shards[number] == s {
		delete(r.mu.shards, number)
	}
}

// Request passes req to the shard of a partition, and returns without waiting for the commit. It does
// wait at the partition's gate. alone means that the caller has nothing else to do until the response;
// Request may then sync the log on the calling goroutine.
//
// respond is called exactly once, on this goroutine or another, with the shard's response or an
// error that wraps a kerr.Error:
//
//   - NOT_COORDINATOR if this broker does not lead the partition.
//   - COORDINATOR_LOAD_IN_PROGRESS while the partition is loading.
//   - COORDINATOR_NOT_AVAILABLE if the records could not be written, or were not committed in time.
//   - UNKNOWN_SERVER_ERROR if the shard panicked while handling req.
//   - Other append errors, as mapped by coordinatorError.
//
// respond may call the runtime. It must not block, because it may run on the goroutine that syncs
// logs.
func (r *Runtime) Request(number int32, req any, alone bool, respond func(response any, err error)) {
	s := r.lookup(number)
	if s == nil {
		respond(nil, fmt.Errorf("%s: %w", r.name(number), kerr.NotCoordinator))
		return
	}
	s.request(req, alone, respond)
}

// NotifyAll passes req to every shard, in partition order, with ticket 0. Shards must not reply. It
// returns once the active shards have handled req. Loading shards handle it after their load.
func (r *Runtime) NotifyAll(req any) {
	for _, s := range r.sortedShards() {
		s.notify(req)
	}
}

// Stop discards all shards, and waits for their goroutines and timers to finish.
func (r *Runtime) Stop() {
	r.mu.Lock()
	r.mu.stopped = true
	r.mu.Unlock()
	for _, s := range r.sortedShards() {
		r.Resigned(s.number)
	}
	r.background.Wait()
}

func (r *Runtime) lookup(number int32) *activeShard {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.mu.shards[number]
}

// sortedShards returns all shards in partition order.
func (r *Runtime) sortedShards() []*activeShard {
	r.mu.RLock()
	all := make([]*activeShard, 0, len(r.mu.shards))
	for _, s := range r.mu.shards {
		all = append(all, s)
	}
	r.mu.RUnlock()
	slices.SortFunc(all, func(a, b *activeShard) int { return cmp.Compare(a.number, b.number) })
	return all
}

func (r *Runtime) name(number int32) string {
	return ids.TopicPartition{Topic: r.cfg.Topic, Partition: number}.String()
}
