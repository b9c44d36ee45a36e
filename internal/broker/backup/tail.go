package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// A last piece below smallPieceBytes is written again with the new batches.
	smallPieceBytes = 16 << 10
	// pieceBytesMax is exceeded only by a single batch.
	pieceBytesMax = 64 << 20
	// longTailPieces is the length from which pieces are merged. An open transaction or paused uploads
	// keep a tail from becoming segments.
	longTailPieces = 32
	// bufferBytes is how much is read before it is uploaded.
	bufferBytes = 64 << 20
	// putsMax is the number of objects that are written at a time.
	putsMax = 16
)

// A tailWriter reads the new pieces of tails into memory, and uploads them as one object for each topic.
type tailWriter struct {
	agent   *agent
	share   *share
	objects []*tailObject
	bytes   int // in objects
}

type tailObject struct {
	content []byte
	parts   []*part // of one topic
	pieces  []bucket.Piece
	id      bucket.ObjectID // set once it is written
}

// add reads what the holding of a partition lacks below the cut. The parts of a topic must be adjacent.
func (w *tailWriter) add(p *part) error {
	h := p.holding
	if h.end() == p.end {
		return nil
	}
	p.reopenTail()
	for from := h.end(); from < p.end; {
		o := w.objectFor(p)
		piece, err := o.read(p, from)
		if err != nil {
			return p.explain(err)
		}
		from = piece.End
		w.bytes += int(piece.Bytes)
		w.share.pendingBytes.Add(piece.Bytes)
		if w.bytes < bufferBytes {
			continue
		}
		if err := w.flush(); err != nil {
			return err
		}
	}
	return nil
}

// reopenTail drops the last pieces of a tail, if they are better written again with the new batches.
func (p *part) reopenTail() {
	h := p.holding
	floor := p.log.LocalStartOffset()
	if p.isCompacted() {
		floor = max(floor, p.log.PurgedEnd())
	}
	long := len(h.tail) >= longTailPieces
	for dropped := int64(0); len(h.tail) > 0; {
		last := h.tail[len(h.tail)-1]
		small := dropped == 0 && last.Bytes < smallPieceBytes
		// Only pieces of about the same size are merged, so that a batch is not written too often.
		merges := long && (dropped == 0 || last.Bytes <= 2*dropped) && dropped+last.Bytes <= pieceBytesMax/2
		if last.Base < floor || !small && !merges {
			return
		}
		dropped += last.Bytes
		h.tail = h.tail[:len(h.tail)-1]
	}
}

func (w *tailWriter) objectFor(p *part) *tailObject {
	if n := len(w.objects); n > 0 && w.objects[n-1].parts[0].key.Topic == p.key.Topic {
		return w.objects[n-1]
	}
	w.objects = append(w.objects, &tailObject{})
	return w.objects[len(w.objects)-1]
}

// read adds the piece that begins at from.
func (o *tailObject) read(p *part, from ids.Offset) (piece bucket.Piece, err error) {
	piece = bucket.Piece{Base: from, End: from, Position: int64(len(o.content))}
	records := int64(0)
	for piece.End < p.end && piece.Bytes < pieceBytesMax {
		position := len(o.content)
		if o.content, err = p.appendBatches(o.content, piece.End, piece.Bytes); err != nil {
			return piece, err
		}
		if len(o.content) == position {
			break
		}
		for rest := o.content[position:]; len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.First(rest); err != nil || !b.CheckCRC() || b.NextOffset() <= piece.End || b.NextOffset() > p.end {
				return piece, fmt.Errorf("the batch after offset %d is damaged on disk: %w", piece.End-1, record.ErrCorrupt)
			}
			piece.End = b.NextOffset()
			records += int64(b.Count())
		}
		piece.Bytes = int64(len(o.content)) - piece.Position
	}
	if p.log.Changes().MapEnd > p.end {
		return piece, voidf("compaction has passed the cut during the attempt")
	}
	if p.holding.mayLackTombstones(from, piece.End, records) {
		return piece, p.beginAgain(causePurged)
	}
	piece.CRC = checksum.Of(o.content[piece.Position:])
	o.parts = append(o.parts, p)
	o.pieces = append(o.pieces, piece)
	return piece, p.check()
}

// appendBatches appends batches from an offset on, as far as they fit in a piece that has the given size.
func (p *part) appendBatches(dst []byte, from ids.Offset, pieceBytes int64) ([]byte, error) {
	first := pieceBytes == 0
	slice, err := p.log.Read(from, p.end, int32(pieceBytesMax-pieceBytes), first)
	if err != nil {
		return dst, err
	}
	if slice.Len() == 0 && first { // a compacted log can end in a gap after a truncation
		return append(dst, record.EmptyBatch(p.end, p.lastEpoch)...), nil
	}
	defer slice.Release()
	position := len(dst)
	dst = slices.Grow(dst, slice.Len())[:position+slice.Len()]
	_, err = slice.ReadInto(dst[position:])
	return dst, err
}

// flush uploads what has been read, and adds the pieces to their holdings. Those that continue their
// holding count even if another object has failed.
func (w *tailWriter) flush() error {
	err := inParallel(w.share.ctx, putsMax, w.objects, w.put)
	for _, o := range w.objects {
		for i, piece := range o.pieces {
			if h := o.parts[i].holding; !o.id.IsZero() && piece.Base == h.end() {
				piece.Object = o.id
				h.tail = append(slices.Clip(h.tail), piece)
			}
		}
	}
	w.objects = nil
	w.bytes = 0
	return err
}

func (w *tailWriter) put(ctx context.Context, o *tailObject) error {
	a := w.agent
	p := o.parts[0]
	if _, err := a.cfg.Tier.AwaitQuota(ctx); err != nil {
		return err
	}
	a.cfg.Tier.UseQuota(len(o.content))
	size := int64(len(o.content))
	area := (&bucket.PointPartition{Area: p.area}).TailArea()
	content := io.NewSectionReader(bytes.NewReader(o.content), 0, size)
	id, err := a.cfg.Bucket.In(area).PutTail(ctx, p.key.Topic, a.number, content, checksum.Of(o.content))
	if err != nil {
		return fmt.Errorf("uploading the newest records of topic %q: %w", p.log.TopicPartition().Topic, err)
	}
	o.id = id
	a.uploadedBytes.Add(size)
	w.share.pendingBytes.Add(-size)
	return nil
}
