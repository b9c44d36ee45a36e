package remoteread

import (
	"context"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A guess downloads the bytes in which the block of an offset probably is, while the index that says
// so is being downloaded. That saves a cold reader one round trip. A nil guess has found nothing.
type guess struct {
	reserved *reservation
	position int64
	data     []byte
	cancel   context.CancelFunc
	done     chan error
}

// startGuess returns nil if the index is cached, or if a guess would take anything that others are
// waiting for. The caller must call take or discard.
func (j *job) startGuess(s bucket.Segment, o ids.Offset) *guess {
	b := j.r.cfg.Bucket
	if _, err := b.Cached().Index(j.ctx, j.log.Partition, s); err == nil || j.r.cfg.BytesPerSecond() > 0 || len(j.user.turn) > 0 {
		return nil
	}
	// If the records are of equal size, this is the offset's position, and its block lies within
	// BlockBytes of it.
	estimate := int64(float64(o-s.Base) / float64(s.End-s.Base) * float64(s.Bytes))
	from := max(estimate-bucket.BlockBytes, 0)
	to := min(estimate+bucket.BlockBytes, s.Bytes)
	v := j.newReservation(min(bucket.BlockBytes, s.Bytes))
	if !v.try(to - from) {
		return nil
	}
	ctx, cancel := context.WithCancel(j.ctx)
	g := &guess{reserved: v, position: from, data: make([]byte, to-from), cancel: cancel, done: make(chan error, 1)}
	go func() { g.done <- b.ReadUnverified(ctx, j.log.Partition, s, from, g.data) }()
	return g
}

// take returns the verified bytes of a block, with a reservation for it, or nil if the guess has
// missed or failed.
func (g *guess) take(p bucket.Partition, s bucket.Segment, wanted bucket.Block) (*reservation, []byte) {
	if g == nil {
		return nil, nil
	}
	at := wanted.Position - g.position
	if at < 0 || at+wanted.Bytes > int64(len(g.data)) || wanted.Bytes > g.reserved.bytes {
		g.discard()
		return nil, nil
	}
	defer g.cancel()
	v, data := g.reserved, g.data[at:at+wanted.Bytes]
	if <-g.done != nil || p.VerifyBlock(s, wanted, data) != nil {
		v.release()
		return nil, nil
	}
	v.bytes = wanted.Bytes
	v.room.Shrink(v.room.Amount() - v.roomBytes())
	return v, data
}

func (g *guess) discard() {
	if g != nil {
		g.cancel()
		<-g.done
		g.reserved.release()
	}
}
