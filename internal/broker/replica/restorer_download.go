package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// turnBytes is how much an attempt downloads before it lets more urgent restores go first.
	turnBytes = 4 * bucket.BlockBytes
	// blockTimeout bounds the request for one block.
	blockTimeout = 2 * time.Minute
)

// errTurnEnded means that a download has made progress, and is to be continued.
var errTurnEnded = errors.New("the download's turn has ended")

// errDownloading is the problem of a download that has not failed.
var errDownloading = errors.New("the download is under way; wait for it, or set remote.storage.enable=true to serve from the bucket at once")

// localError marks a failure of a download that copying from the leader would not avoid.
type localError struct{ error }

func (e localError) Unwrap() error { return e.error }

var errDiskShort = errors.New("its disk is short of space; free or add space, " +
	"or set remote.storage.enable=true to leave the records in the bucket")

// isBulk reports whether a restore is a long download that others should not wait for. All groups wait
// for the topics of the coordinators.
func isBulk(p *partition.Partition, pending partition.Restore) bool {
	return pending.Downloads() && pending.Remote.Bytes > bucket.BlockBytes && !strings.HasPrefix(p.TopicPartition().Topic, "__")
}

// download is one attempt to append the remote records to a replica's log. It holds one block at a time.
type download struct {
	bucket   *bucket.Bucket
	p        *partition.Partition
	manifest *bucket.Manifest
	start    ids.Offset // of the remote log
	end      ids.Offset // of the local log
	outcomes outcomes
	buf      []byte
	bytes    int64
}

func (r *Restorer) download(j *restoreJob, pending partition.Restore, logger *slog.Logger) error {
	l := j.p.Log()
	if end := l.EndOffset(); end < pending.Remote.End {
		if isBulk(j.p, pending) && l.DiskShort() {
			return localError{errDiskShort}
		}
		m, err := r.loadManifest(j, pending)
		if err != nil {
			return err
		}
		d := &download{bucket: r.bucket, p: j.p, manifest: m, start: pending.Remote.Start, end: end}
		if err := d.run(r.ctx); err != nil {
			return err
		}
	}
	if err := j.p.FinishDownload(); err != nil {
		return localError{err}
	}
	logger.Info("downloaded the restored records", "start", pending.Remote.Start, "end", pending.Remote.End, "bytes", pending.Remote.Bytes)
	return nil
}

func (d *download) next() ids.Offset { return max(d.start, d.end) }

func (d *download) run(ctx context.Context) error {
	if err := d.loadOutcomes(ctx); err != nil {
		return err
	}
	for d.end < d.manifest.End {
		if d.bytes >= turnBytes {
			return errTurnEnded
		}
		batches, index, err := d.read(ctx)
		if bucket.IsLost(err) {
			return fmt.Errorf("reading offset %d: %w; restore the object, or give up what is lost with moldau cluster claim-bucket --accept-loss", d.next(), err)
		}
		if err != nil {
			return fmt.Errorf("reading offset %d: %w", d.next(), err)
		}
		end, err := d.outcomes.follow(batches, index, d.manifest.End)
		if err != nil {
			return err
		}
		if err := d.p.AppendDownloaded(d.end, batches); err != nil {
			return localError{err}
		}
		d.end = end
	}
	return nil
}

// read returns the batches that the log lacks of the next block, and the index of their segment.
func (d *download) read(ctx context.Context) ([]byte, *bucket.Index, error) {
	s, index, err := d.indexAt(ctx, d.next())
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, blockTimeout)
	defer cancel()
	d.buf, err = d.bucket.Block(ctx, d.manifest.Partition, s, index.Blocks[index.BlockAt(d.next())], d.buf)
	if err != nil {
		return nil, nil, err
	}
	d.bytes += int64(len(d.buf))
	for batches := d.buf; ; {
		b, rest, err := record.First(batches)
		if err != nil || b.NextOffset() > d.next() {
			return batches, index, err
		}
		batches = rest
	}
}

// indexAt returns the segment that holds an offset, and its index.
func (d *download) indexAt(ctx context.Context, o ids.Offset) (bucket.Segment, *bucket.Index, error) {
	ctx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	s, err := d.bucket.SegmentAt(ctx, d.manifest, o)
	if err != nil {
		return s, nil, err
	}
	index, err := d.bucket.Index(ctx, d.manifest.Partition, s)
	return s, index, err
}
