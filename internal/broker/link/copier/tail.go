package copier

import (
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A tail has at least one batch, and up to tailBatches while it is below tailBytes. One would not do: a
// producer's retry can put the same batch at the same offset of a log that has lost others.
const (
	tailBatches = 8
	tailBytes   = 64 << 10
)

var errDownloading = errors.New("the last batches are being read from the bucket")

// positionLocked reads the log's last batches, and sets the fetch offset to the first of them.
func (p *part) positionLocked(remote partition.RemoteAccess) error {
	if err := p.replica.Leads(p.epoch); err != nil {
		return err
	}
	w := &p.work
	l := p.replica.Log()
	w.end = l.EndOffset()
	w.next = w.end
	w.settled = min(w.settled, w.end)
	w.tail = w.tail[:0]
	for size := 0; w.next > l.StartOffset() && len(w.tail) < tailBatches && size < tailBytes; {
		b, err := p.readBatch(w.next-1, remote)
		if err != nil {
			return fmt.Errorf("reading the end of the copy: %w", err)
		}
		if b == nil || b.BaseOffset() >= w.next { // compaction has left a gap
			break
		}
		w.tail = append(w.tail, b.Header())
		w.next = b.BaseOffset()
		size += len(b)
	}
	slices.Reverse(w.tail)
	w.positioned = true
	return nil
}

// readBatch returns the batch that has an offset, or else the next one or nil.
func (p *part) readBatch(o ids.Offset, remote partition.RemoteAccess) (record.Batch, error) {
	var s segment.Slice
	var err error
	if l := p.replica.Log(); o >= l.LocalStartOffset() {
		s, err = l.Read(o, l.EndOffset(), 1, true)
	} else {
		s, err = p.readRemote(o, remote)
	}
	if err != nil || s.Len() == 0 {
		return nil, err
	}
	defer s.Release()
	buf := make([]byte, s.Len())
	if n, err := s.ReadInto(buf); n < len(buf) {
		return nil, err
	}
	b, _, err := record.First(buf)
	return b, err
}

func (p *part) readRemote(o ids.Offset, remote partition.RemoteAccess) (segment.Slice, error) {
	res, err := p.replica.Read(&partition.FetchRequest{
		From:             o,
		CurrentEpoch:     p.epoch,
		LastFetchedEpoch: ids.NoLeaderEpoch,
		MaxBytes:         1,
		AtLeastOne:       true,
		Remote:           remote,
	})
	if err == nil && res.Pending {
		err = errDownloading
	}
	return res.Slice, err
}

// compareLocked checks a batch of the source that begins below the end of the log.
func (p *part) compareLocked(theirs record.Batch, remote partition.RemoteAccess) error {
	header := theirs.Header()
	if slices.ContainsFunc(p.work.tail, func(h record.Header) bool { return pair.SameHeader(h, header) }) {
		return nil
	}
	if !theirs.CheckCRC() {
		return damaged(theirs.BaseOffset())
	}
	ours, err := p.readBatch(max(theirs.BaseOffset(), p.replica.Log().StartOffset()), remote)
	if err != nil {
		return fmt.Errorf("reading the end of the copy: %w", err)
	}
	same := theirs.NextOffset() <= p.work.end
	if same && ours != nil && ours.BaseOffset() < theirs.NextOffset() { // else it was compacted away before it was copied
		if same, err = pair.SameOrigin(ours, theirs); err != nil {
			return fmt.Errorf("comparing offset %d: %w", theirs.BaseOffset(), err)
		}
	}
	if !same {
		return certain("partition %d was truncated on the source, which has other records at offset %d than those that were copied",
			p.key.Partition, theirs.BaseOffset())
	}
	return nil
}

func damaged(o ids.Offset) error {
	return fmt.Errorf("the source sends a damaged batch at offset %d; repair that replica, or move the leadership away from it", o)
}
