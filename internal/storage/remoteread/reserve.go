package remoteread

import (
	"errors"

	"github.com/moldau/moldau/internal/base/budget"
)

// downloadChargeMin is the least that a download counts. It bounds the concurrent requests.
const downloadChargeMin = 1 << 20

// errNoRoom ends a read-ahead whose principal has its share of the cache or of the downloads.
var errNoRoom = errors.New("there is no room to read ahead")

// A reservation is what the download of one block needs.
type reservation struct {
	shelf  *shelf
	bytes  int64        // the largest block that it covers
	room   *budget.Hold // on the shelf
	buffer *budget.Hold
}

func (j *job) newReservation(bytes int64) *reservation {
	shelf := j.r.shelfFor(bytes)
	limit := shelf.demanded
	if j.ahead {
		limit = shelf.ahead
	}
	return &reservation{shelf: shelf, bytes: bytes, room: limit.Hold(j.ctx), buffer: j.r.downloads.Hold(j.ctx)}
}

// A block that exceeds a principal's share takes all of that share.
func (v *reservation) roomBytes() int64 { return min(max(v.bytes, chargeMin), v.room.Max()) }

func (v *reservation) bufferBytes(n int64) int64 {
	return min(max(n, downloadChargeMin), v.buffer.Max())
}

// try takes the room and a buffer of the given size if both are free now.
func (v *reservation) try(bufferBytes int64) bool {
	ok := v.room.TryGrow(v.roomBytes()) && v.buffer.TryGrow(v.bufferBytes(bufferBytes))
	if !ok {
		v.release()
	}
	return ok
}

func (v *reservation) release() {
	v.room.Release()
	v.buffer.Release()
}

// takeTurn waits for the principal's earlier jobs. Unless it fails, the caller must call endTurn.
func (j *job) takeTurn() error {
	select {
	case j.user.turn <- struct{}{}:
		return nil
	case <-j.waiting.Done():
		return j.waiting.Err()
	}
}

func (j *job) endTurn() { <-j.user.turn }

// reserve waits until the job, which has the turn, may download a block. A read-ahead waits only for
// the rate limit.
func (j *job) reserve(bytes int64) (*reservation, error) {
	v := j.newReservation(bytes)
	var err error
	switch {
	case v.try(bytes):
	case j.ahead:
		err = errNoRoom
	default:
		if err = v.room.Grow(j.waiting, v.roomBytes()); err == nil {
			err = v.buffer.Grow(j.waiting, v.bufferBytes(bytes))
		}
	}
	if err == nil {
		// The bytes are charged at once, so the job is not abandoned from here on.
		err = j.r.throttle.Wait(j.ctx, bytes, func() float64 { return float64(j.r.cfg.BytesPerSecond()) })
	}
	if err != nil {
		v.release()
		return nil, err
	}
	return v, nil
}
