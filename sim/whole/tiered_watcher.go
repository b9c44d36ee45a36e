package whole

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// bucketWatcher is a store that reads the new segments of every commit, as a reader without a broker
// would, and adds them to the model.
type bucketWatcher struct {
	*objstore.Memory
	w *tieredWorld

	mu   sync.Mutex // taken before model.mu; nothing waits with it held
	seen map[bucket.ObjectID]bool
}

func newBucketWatcher(w *tieredWorld, objects *objstore.Memory) *bucketWatcher {
	return &bucketWatcher{Memory: objects, w: w, seen: map[bucket.ObjectID]bool{}}
}

// Create implements objstore.Store.
func (b *bucketWatcher) Create(ctx context.Context, key string, content []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.Memory.Create(ctx, key, content); err != nil {
		return err
	}
	for _, t := range b.w.model.liveTopics() {
		if !strings.HasPrefix(key, t.key.CommitsPrefix()) {
			continue
		}
		b.w.coverage.count(coveredCommits)
		if err := b.readNew(t); err != nil {
			b.w.failf("%s: the newest commit in the bucket cannot be read: %w", t.name, err)
		}
	}
	return nil
}

func (b *bucketWatcher) readNew(t *tieredTopic) error {
	remote, err := loadRemoteLog(b.Memory, t.key)
	if err != nil || remote.commit.Compacted && remote.manifest.End < remote.commit.Backfill {
		return err // an incomplete backfill does not count
	}
	for _, s := range remote.segments {
		if b.seen[s.ID] {
			continue
		}
		b.seen[s.ID] = true
		for _, committed := range []bool{false, true} {
			_, err := b.w.readSegment(t, remote, s, reading{committed: committed})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// remoteLog is the newest state of a partition that the bucket alone shows.
type remoteLog struct {
	bucket   *bucket.Bucket
	commit   bucket.Commit
	manifest *bucket.Manifest
	segments []bucket.Segment
}

func loadRemoteLog(objects *objstore.Memory, key bucket.Partition) (*remoteLog, error) {
	ctx := context.Background()
	r := &remoteLog{bucket: bucket.New(objects, 0)}
	var err error
	if r.commit, err = r.bucket.LatestCommit(ctx, key); err != nil {
		return nil, err
	}
	r.manifest = bucket.EmptyManifest(key, r.commit.Start)
	if !r.commit.Manifest.IsZero() {
		if r.manifest, err = r.bucket.Manifest(ctx, key, r.commit.Manifest); err != nil {
			return nil, err
		}
	}
	for s, err := range r.bucket.Segments(ctx, r.manifest, 0) {
		if err != nil {
			return nil, err
		}
		r.segments = append(r.segments, s)
	}
	return r, nil
}

// readSegment adds a reading like the given one to the model for each block, and returns the records.
func (w *tieredWorld) readSegment(t *tieredTopic, r *remoteLog, s bucket.Segment, like reading) (records []placed, err error) {
	ctx := context.Background()
	index, err := r.bucket.Index(ctx, t.key, s)
	if errors.Is(err, fs.ErrNotExist) && s.End <= r.commit.Start {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, block := range index.Blocks {
		read := like
		read.span = t.end(t.begin())
		read.start = int64(r.commit.Start)
		read.from = max(read.start, int64(block.Base))
		var batches kmsg.FetchResponseTopicPartition
		if batches.RecordBatches, err = r.bucket.Block(ctx, t.key, s, block, nil); err != nil {
			return nil, err
		}
		for _, txn := range index.AbortedIn(ids.Offset(read.from), block.End) {
			batches.AbortedTransactions = append(batches.AbortedTransactions, kmsg.FetchResponseTopicPartitionAbortedTransaction{
				ProducerID:  int64(txn.ProducerID),
				FirstOffset: int64(txn.FirstOffset),
			})
		}
		if err := w.decode(t, &read, &batches); err != nil {
			return nil, err
		}
		if read.to < int64(block.End) {
			return nil, fmt.Errorf("the batches of %s end at %d, and its block at %d", t.key.SegmentKey(s), read.to, block.End)
		}
		records = append(records, read.records...)
	}
	return records, nil
}
