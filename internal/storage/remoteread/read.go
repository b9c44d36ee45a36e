package remoteread

import (
	"errors"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// emptyBlocksMax bounds how many blocks without records one read skips.
const emptyBlocksMax = 64

// A Request selects batches of a remote log.
type Request struct {
	Source    Source
	Principal string // who is charged for the downloads

	From ids.Offset
	// Bound is exclusive: only batches that lie entirely below it are returned.
	Bound ids.Offset
	// LocalStart is the offset from which the partition's own log has the records.
	LocalStart ids.Offset

	MaxBytes   int32
	AtLeastOne bool // return the first batch even if it exceeds MaxBytes
	Committed  bool // return the aborted transactions too
}

// Result is the result of a read. The caller must release its Slice.
type Result struct {
	Slice   segment.Slice
	Aborted []segment.AbortedTxn
	// Pending is set if the records are being downloaded. The Source is woken when that has ended.
	// Together with an error, it means that the download is being tried again.
	Pending bool
}

// Read returns whole batches of one block, from the batch that contains req.From on. Like a local
// read, it skips leading batches without records, unless no others follow below req.LocalStart. It
// does not wait for the bucket. Its errors are of type *Error.
func (r *Reader) Read(req *Request) (Result, error) {
	if req.From >= req.Bound || req.MaxBytes <= 0 && !req.AtLeastOne {
		return Result{}, nil
	}
	log := req.Source.RemoteLog()
	var empty Result // the last result that had only empty batches
	from := req.From
	for range emptyBlocksMax {
		res, end, err := r.readAt(req, log, from)
		if err == nil && !res.Pending && res.Slice.Len() == 0 && end == ids.NoOffset {
			return empty, nil
		}
		empty.Slice.Release()
		if res.Slice.Len() == 0 || res.Slice.HasRecords() || end >= min(req.Bound, req.LocalStart, log.End) {
			return res, err
		}
		empty, from = res, end
	}
	return empty, nil
}

// readAt reads from the block that covers from. end is the end of that block, or NoOffset if it has
// no batch between from and the bound.
func (r *Reader) readAt(req *Request, log Log, from ids.Offset) (res Result, end ids.Offset, err error) {
	for {
		b, pending, err := r.cachedOrDemand(req, log, from)
		if b == nil {
			return Result{Pending: pending}, ids.NoOffset, err
		}
		slice, found, err := r.slice(b, req, from)
		if err == nil && req.Committed {
			res.Aborted, err = b.abortedIn(slice)
		}
		if err != nil {
			slice.Release()
			if err = r.unreadable(b, err); errors.Is(err, errRepeat) {
				continue
			}
			return Result{}, ids.NoOffset, r.failRead(req.Source, from, err)
		}
		if !found {
			return Result{}, ids.NoOffset, nil
		}
		if slice.Len() == 0 {
			return Result{}, b.End, nil // the first batch does not fit
		}
		res.Slice = slice
		r.served(req, log, b, slice)
		return res, b.End, nil
	}
}

// cachedOrDemand returns the block that covers from, or else makes sure that it is being loaded.
func (r *Reader) cachedOrDemand(req *Request, log Log, from ids.Offset) (_ *block, pending bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.partitionLocked(log.Partition)
	now := time.Now()
	if b := p.blockAt(from); b != nil && from < log.End && b.servable(from, log.Manifest, now) {
		return b, false, nil
	}
	pending, err = r.demandLocked(p, req, log, from, now)
	return nil, pending, err
}

// slice selects the batches of a block that a request wants.
func (r *Reader) slice(b *block, req *Request, from ids.Offset) (_ segment.Slice, found bool, err error) {
	o, err := r.open(b)
	if err != nil {
		return segment.Slice{}, false, err
	}
	slice, found, err := o.Read(segment.ReadRequest{
		From:             from,
		Bound:            min(req.Bound, b.End),
		BoundIsEnd:       req.Bound >= b.End,
		MaxBytes:         req.MaxBytes,
		MinOneBatch:      req.AtLeastOne,
		SkipEmptyBatches: true,
	})
	if slice.Len() > 0 && o.file != nil {
		return slice.Owning(o.file), true, nil
	}
	o.close()
	return slice, found, err
}

// abortedIn returns the aborted transactions that overlap a slice of the block. One whose marker was
// skipped must be left out: the consumer would discard its producer's next transaction.
func (b *block) abortedIn(slice segment.Slice) (txns []segment.AbortedTxn, err error) {
	if len(b.aborted) == 0 || slice.Len() == 0 {
		return nil, nil
	}
	var first record.Header
	for first, err = range slice.Headers() {
		break
	}
	for _, t := range b.aborted {
		if t.Overlaps(first.BaseOffset, slice.NextOffset()) {
			txns = append(txns, t)
		}
	}
	return txns, err
}

// served records that a slice of a block was returned.
func (r *Reader) served(req *Request, log Log, b *block, slice segment.Slice) {
	r.mu.Lock()
	defer r.unlock()
	now := time.Now()
	r.mu.stats.Hits++
	r.mu.stats.ReadBytes += int64(slice.Len())
	b.promised = time.Time{}
	finished := slice.NextOffset() >= min(b.End, req.LocalStart)
	b.touch(finished, now)
	r.followLocked(r.partitionLocked(log.Partition), req, log, b, slice, now)
	if finished && b.shelf == r.disk {
		r.passLocked(b)
	}
}
