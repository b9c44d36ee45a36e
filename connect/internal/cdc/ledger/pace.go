package ledger

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
)

const (
	// ChunkBytes ends a chunk whatever its number of rows. It counts the text of the values.
	ChunkBytes = 4 << 20
	// firstLimit bounds the rows of a table's first chunk, before their size is known.
	firstLimit = 32
	// A table's pause after an attempt without a chunk doubles from PauseMin to pauseMax.
	PauseMin, pauseMax = 50 * time.Millisecond, 5 * time.Second
	// obstaclePatience is how long an obstacle lasts before it is logged.
	obstaclePatience = time.Second
)

// A Pace says when the next chunk of a table is read, and how large. The zero value is that of the first.
type Pace struct {
	limit     int
	pause     time.Duration
	notBefore time.Time
	logged    string // the obstacle that was last logged
}

// Limit returns the number of rows to ask for.
func (p *Pace) Limit() int { return cmp.Or(p.limit, firstLimit) }

// Measure notes the rows and bytes that a query with a limit has returned. The next chunk is to fill
// three quarters of its bytes, so that few rows are read in vain.
func (p *Pace) Measure(limit, rows, bytes int) {
	p.limit = max(1, min(8*limit, (rows+1)*(ChunkBytes*3/4/1024)/(bytes/1024+1)))
}

// Due reports whether a chunk may be read at a time.
func (p *Pace) Due(at time.Time) bool { return !at.Before(p.notBefore) }

// Succeed notes that a chunk has been read.
func (p *Pace) Succeed() { p.pause, p.logged = 0, "" }

// Postpone notes an attempt without a chunk. It leaves the stream and the other tables at least as
// much time as the attempt has taken.
func (l *Ledger[T]) Postpone(name cdc.Name, p *Pace, taken time.Duration, obstacle error, logger *slog.Logger) {
	p.pause = min(max(2*p.pause, PauseMin), pauseMax)
	p.notBefore = time.Now().Add(max(p.pause, taken))
	l.Note(name, Note{Estimate: -1, Obstacle: obstacle.Error()})
	if p.logged != obstacle.Error() && p.pause >= obstaclePatience {
		p.logged = obstacle.Error()
		logger.Warn("a table's snapshot cannot go on, and is tried again until it is cancelled",
			"table", name.String(), "reason", l.Get(name).Snapshot().Job.Reason, "error", obstacle)
	}
}
