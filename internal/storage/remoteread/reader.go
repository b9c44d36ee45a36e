package remoteread

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/throttle"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	// downloadBytesMax bounds the buffers of downloads, and memoryCacheBytes the cache that replaces
	// a failed disk. A low memory limit lowers both.
	downloadBytesMax = 192 << 20
	memoryCacheBytes = 64 << 20
	// requestsMax bounds the concurrent requests for manifests, pages and indexes.
	requestsMax = 128
	// limitWait is how long work waits for a limit. Its context normally ends first.
	limitWait = time.Hour
)

// Config configures a Reader.
type Config struct {
	// Bucket is nil if the broker has none. Every read then fails with that cause.
	Bucket *bucket.Bucket
	FS     vfs.FS
	// Dir holds the cache, and belongs to the Reader. It is created at the first download.
	Dir string
	// CacheBytes bounds the cache, as does a tenth of its volume.
	CacheBytes int64
	// BytesPerSecond returns the current limit on downloads, which is negative if there is none.
	BytesPerSecond func() int64
	// CheckOwner returns an error unless the bucket is known to be the cluster's. It is called when an
	// object seems lost, and may make requests.
	CheckOwner func(context.Context) error
	// OnLoss is called when records of a partition are found to be lost. It must not block.
	OnLoss func(bucket.Partition)
	Logger *slog.Logger
}

// A Source is a partition whose remote log is read.
type Source interface {
	// RemoteLog returns the current state of the remote log.
	RemoteLog() Log
	// Wake makes the partition's waiting readers read again. It must not block.
	Wake()
}

// Log is one state of a partition's remote log.
type Log struct {
	Partition bucket.Partition
	Name      ids.TopicPartition
	Manifest  bucket.ObjectID
	// Start is the log start offset, and End the offset below which the bucket serves.
	Start, End ids.Offset
	// Unchecked is set from a claim of the bucket until the leader has compared it with this state.
	Unchecked bool
}

// A Reader reads the remote logs of one broker. It is safe for concurrent use.
type Reader struct {
	cfg     Config
	ctx     context.Context // ends at Stop
	cancel  context.CancelFunc
	running sync.WaitGroup

	// instance is part of the names of files, so that two processes which were given the same
	// directory cannot read each other's blocks.
	instance  uint64
	downloads *budget.Limit // bytes of buffers
	requests  *budget.Limit
	throttle  throttle.Throttle
	disk      *shelf
	memory    *shelf

	mu struct {
		sync.Mutex
		partitions map[bucket.Partition]*partitionState
		users      map[string]*user
		passed     passedBlocks
		files      uint64    // how many have been named
		garbage    []string  // files that unlock removes
		diskErr    error     // why the disk was last given up; nil after it has taken a block again
		diskRetry  time.Time // until then, blocks are kept in memory
		warned     time.Time // of the last warning about a temporary failure
		sweeper    *time.Timer
		stats      Stats
	}
}

// partitionState is what a Reader knows about one partition. It is dropped once it is empty.
type partitionState struct {
	blocks  []*block // ordered by offset, and disjoint
	demands map[ids.Offset]*demand
	streams []*stream
	times   map[ids.Offset]*recordTime
	problem *problem
}

// Stats holds the counters of a Reader since its start, and the size of its cache.
type Stats struct {
	Hits, Misses    int64 // reads that found their block, and demands for blocks that were not found
	ReadBytes       int64 // returned by reads
	Downloads       int64 // blocks
	DownloadedBytes int64
	Errors          int64 // demands and lookups that failed
	CachedBytes     int64 // on disk and in memory
	CapacityBytes   int64 // on disk
	Waiting         int64 // demands that have not ended
}

// New returns a Reader, and empties the cache that an earlier process has left. The caller must call
// Stop.
func New(cfg Config) *Reader {
	r := &Reader{
		cfg:       cfg,
		instance:  rand.Uint64(),
		downloads: budget.NewLimit(min(downloadBytesMax, budget.Memory.Size()/2), "bytes of downloads", limitWait),
		requests:  budget.NewLimit(requestsMax, "requests to the bucket", limitWait),
		memory:    newShelf(min(memoryCacheBytes, budget.Memory.Size()/4)),
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.mu.partitions = map[bucket.Partition]*partitionState{}
	r.mu.users = map[string]*user{}
	r.emptyDir()
	r.disk = newShelf(r.diskCapacity())
	return r
}

// Stop ends all downloads and empties the cache. Slices that were returned stay readable.
func (r *Reader) Stop() {
	r.mu.Lock()
	r.cancel()
	if r.mu.sweeper != nil && r.mu.sweeper.Stop() {
		r.running.Done()
	}
	r.mu.sweeper = nil
	r.mu.Unlock()
	r.running.Wait()
	r.emptyDir()
}

// Stats returns the current counters.
func (r *Reader) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	stats := r.mu.stats
	stats.CachedBytes = r.disk.used + r.memory.used
	stats.CapacityBytes = r.disk.capacity
	return stats
}

// goLocked runs f on a goroutine that Stop waits for. It reports false if the Reader is stopped.
func (r *Reader) goLocked(f func()) bool {
	if r.ctx.Err() != nil {
		return false
	}
	r.running.Go(f)
	return true
}

// partitionLocked returns the state of a partition, which it creates if necessary.
func (r *Reader) partitionLocked(id bucket.Partition) *partitionState {
	p := r.mu.partitions[id]
	if p == nil {
		p = &partitionState{demands: map[ids.Offset]*demand{}, times: map[ids.Offset]*recordTime{}}
		r.mu.partitions[id] = p
		r.armSweeperLocked()
	}
	return p
}

// unlock releases mu, and then removes the files of the blocks that were dropped under it.
func (r *Reader) unlock() {
	garbage := r.mu.garbage
	r.mu.garbage = nil
	r.mu.Unlock()
	for _, path := range garbage {
		_ = r.cfg.FS.Remove(path) // what stays is removed with the directory
	}
}
