package machine

import "time"

const (
	// spinLimit is more dials of a process, or writes to a connection, than work needs at one instant.
	spinLimit = 5000
	spinDelay = time.Millisecond
)

// spinGuard keeps a client that retries without a pause from stopping virtual time. On a network
// without delay such a client never waits, so the timer that would end its trouble never fires.
// franz-go is one: it dials a dead transaction coordinator until its metadata is refreshed.
//
// Other traffic gets no delay, so that tests can assert exact times. Guarded by Network.mu.
type spinGuard struct {
	instant time.Time
	count   int // of the operations at instant
}

// delay counts an operation, and returns how long it takes. Once there has been a spin, all take time.
func (g *spinGuard) delay(now time.Time) time.Duration {
	if g.count == spinLimit {
		return spinDelay
	}
	if !now.Equal(g.instant) {
		*g = spinGuard{instant: now}
	}
	g.count++
	return 0
}
