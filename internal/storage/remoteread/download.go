package remoteread

import (
	"bytes"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

// indexIntervalBytes is how far a read scans in a cached block to find a batch.
const indexIntervalBytes = 32 << 10

// buffers holds the buffers of downloads that are about as large as a block can be.
var buffers = sync.Pool{New: func() any { return new([bucket.BlockBytes]byte) }}

// blockAt returns the ready block that covers an offset.
func (j *job) blockAt(o ids.Offset) (*block, error) {
	m, err := j.manifest(o + 1)
	if err != nil {
		return nil, err
	}
	for s, err := range j.segments(m, o, o+1, math.MinInt64) {
		if err != nil {
			return nil, err
		}
		if b := j.confirm(s, o); b != nil {
			return j.await(b)
		}
		guessed := j.startGuess(s, o)
		index, err := j.index(s)
		if err != nil {
			guessed.discard()
			return nil, err
		}
		b, err := j.load(s, index, index.Blocks[index.BlockAt(o)], guessed)
		if err != nil {
			return nil, err
		}
		return j.await(b)
	}
	return nil, fmt.Errorf("%w: the manifest has offsets %d to %d", errGap, m.Start, m.End-1)
}

// confirm records that the job's manifest lists s, and returns the cached block of s that covers o.
func (j *job) confirm(s bucket.Segment, o ids.Offset) *block {
	j.r.mu.Lock()
	defer j.r.unlock()
	p := j.r.partitionLocked(j.log.Partition)
	j.r.confirmLocked(p, j.log.Manifest, s)
	return p.blockAt(o)
}

func (j *job) await(b *block) (*block, error) {
	select {
	case <-b.loaded:
		return b, b.err
	case <-j.ctx.Done():
		return nil, j.ctx.Err()
	}
}

// load returns a block of s, and starts its download unless it is cached. It takes over guessed,
// which may be nil.
func (j *job) load(s bucket.Segment, index *bucket.Index, wanted bucket.Block, guessed *guess) (*block, error) {
	if b := j.confirm(s, wanted.Base); b != nil {
		guessed.discard()
		return b, nil
	}
	if v, data := guessed.take(j.log.Partition, s, wanted); v != nil {
		return j.newDownload(s, index, wanted, v, data).start()
	}
	if err := j.takeTurn(); err != nil {
		return nil, err
	}
	defer j.endTurn()
	// A reader's demand often queues behind its own read-ahead, and must not pay for the block again.
	if b := j.confirm(s, wanted.Base); b != nil {
		return b, nil
	}
	v, err := j.reserve(wanted.Bytes)
	if err != nil {
		return nil, err
	}
	return j.newDownload(s, index, wanted, v, nil).start()
}

func (j *job) newDownload(s bucket.Segment, index *bucket.Index, wanted bucket.Block, v *reservation, data []byte) *download {
	b := &block{
		Block:    wanted,
		object:   s.ID,
		aborted:  index.AbortedIn(wanted.Base, wanted.End),
		shelf:    v.shelf,
		loaded:   make(chan struct{}),
		manifest: j.log.Manifest,
		hold:     v.room,
	}
	d := &download{r: j.r, partition: j.log.Partition, segment: s, block: b, reserved: v, data: data, hold: demandedHold}
	if j.ahead {
		d.hold = aheadHold
	}
	return d
}

// A download fills one block. It outlives the job that started it, since others may wait for it.
type download struct {
	r         *Reader
	partition bucket.Partition
	segment   bucket.Segment
	block     *block
	reserved  *reservation
	data      []byte        // the verified batches, if a guess has found them
	hold      time.Duration // for how long the block waits for its first read
}

// start returns the block. That is another one if a concurrent job was faster.
func (d *download) start() (*block, error) {
	r, b := d.r, d.block
	r.mu.Lock()
	defer r.unlock()
	b.owner = r.partitionLocked(d.partition)
	r.confirmLocked(b.owner, b.manifest, d.segment)
	if other := b.owner.blockAt(b.Base); other != nil {
		d.reserved.release()
		return other, nil
	}
	if b.shelf == r.disk {
		b.path = r.nextPathLocked()
	}
	if !r.goLocked(d.run) {
		d.reserved.release()
		return nil, r.ctx.Err()
	}
	r.insertLocked(b)
	return b, nil
}

func (d *download) run() {
	r, b := d.r, d.block
	err := d.fill()
	d.reserved.buffer.Release()
	r.mu.Lock()
	defer close(b.loaded)
	defer r.unlock()
	if err == nil && b.dropped {
		err = errRepeat
	}
	if b.err = err; err != nil {
		r.dropLocked(b)
		if b.path != "" {
			r.mu.garbage = append(r.mu.garbage, b.path)
		}
		return
	}
	b.ready = true
	b.used = time.Now()
	b.heldUntil = b.used.Add(d.hold)
	b.owner.solved(b.Base, b.End)
	r.mu.stats.Downloads++
	r.mu.stats.DownloadedBytes += b.Bytes
	if b.shelf == r.disk {
		r.mu.diskErr = nil
	}
}

// fill downloads the batches unless it has them, and stores them.
func (d *download) fill() (err error) {
	r, b := d.r, d.block
	data := d.data
	if data == nil {
		var buffer []byte
		if b.Bytes > bucket.BlockBytes/2 && b.Bytes <= bucket.BlockBytes {
			pooled := buffers.Get().(*[bucket.BlockBytes]byte)
			defer buffers.Put(pooled)
			buffer = pooled[:]
		}
		if data, err = r.cfg.Bucket.Block(r.ctx, d.partition, d.segment, b.Block, buffer); err != nil {
			return err
		}
	}
	b.offsets = segment.IndexBatches(b.Base, data, indexIntervalBytes)
	if b.path == "" {
		b.data = bytes.Clone(data)
	} else if err := r.writeFile(b.path, data); err != nil {
		r.diskFailed(err)
		return errRepeat
	}
	return nil
}
