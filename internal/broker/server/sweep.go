package server

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// sweepState is the sweeper's record of a connection: its counters when they last showed progress,
// and when each of its waits began.
type sweepState struct {
	reads       uint64
	idleSince   time.Time
	frameSince  time.Time
	frameReads  uint64 // reads at frameSince
	writeSince  time.Time
	sentWrites  uint64    // writes at writeSince
	neededSince time.Time // since when others have waited for the response's memory, or zero
}

var (
	errIdle         = errors.New("idle for connections.max.idle.ms")
	errReadStall    = errors.New("the request stalled before it was complete")
	errReadSlow     = errors.New("the request is arriving too slowly")
	errWriteStall   = errors.New("the peer is not reading its responses")
	errDrainTimeout = errors.New("the broker is shutting down with a request in progress")
	errWriteSlow    = errors.New("the peer is reading its responses too slowly")
)

// sweep is the goroutine that closes idle and stalled connections. It checks all of them
// periodically, so that reads and writes need not set deadlines.
func (s *Server) sweep() {
	defer s.running.Done()
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	var conns []*Conn
	var small uint64 // held by clients' small blocked responses in the last pass
	for {
		select {
		case <-s.stopped:
			return
		case now := <-ticker.C:
			conns = s.appendConns(conns[:0])
			clientsNeed := s.memory.needed(small)
			nodesNeed := s.nodeMemory.needed(0)
			writeStall := s.clientWriteStall()
			small = 0
			for i, c := range conns {
				if _, node := c.Node(); node {
					// No idle timeout: an open connection shows that the node is alive.
					c.sweep(now, 0, stallTimeout, nodesNeed)
				} else {
					c.sweep(now, s.config.IdleMax, writeStall, clientsNeed)
					if kept := c.writeHeld.Load(); kept < uint64(chunkBytes[0]) {
						small += kept
					}
				}
				conns[i] = nil
			}
			s.log.sweep(now)
		}
	}
}

// clientWriteStall returns how long a client may leave a response unread. Some consumers read one only
// as fast as they process it.
func (s *Server) clientWriteStall() time.Duration {
	if s.config.DiskFull != nil && s.config.DiskFull() {
		return stallTimeout
	}
	return max(stallTimeout, cmp.Or(s.config.IdleMax, DefaultConfig().IdleMax))
}

// sweep closes the connection if it has waited too long for its peer. needed is the result of
// memoryPool.needed.
func (c *Conn) sweep(now time.Time, idleMax, writeStall time.Duration, needed uint64) {
	c.mu.Lock()
	writing := c.mu.writing
	responsesPending := writing || len(c.mu.inFlight) > 0 || len(c.mu.out) > 0
	c.mu.Unlock()
	phase := c.phase.Load()
	reads := c.reads.Load()
	writes := c.writes.Load()
	w := &c.sweepState
	read := reads != w.reads
	w.reads = reads
	if read || responsesPending || phase != phaseIdle || w.idleSince.IsZero() {
		w.idleSince = now
	}
	readStall := stallTimeout
	progress := uint64(1)
	writeProgress := uint64(1)
	if needed > 0 {
		readStall = pressureStallTimeout
		progress = max(1, c.readHeld.Load()/pressureProgress)
	}
	if kept := c.writeHeld.Load(); needed == 0 || kept < needed {
		w.neededSince = time.Time{}
	} else {
		writeProgress = kept / pressureProgress
		if w.neededSince.IsZero() {
			w.neededSince = now
		}
		if now.Sub(w.neededSince) >= pressureStallTimeout {
			// A pause before others needed the memory did no harm.
			writeStall = pressureStallTimeout
		}
	}
	received := reads - w.frameReads
	if received >= progress || phase != phaseFrame || w.frameSince.IsZero() {
		w.frameSince = now
		w.frameReads = reads
	}
	left := writes - w.sentWrites
	if left >= writeProgress || !writing || w.writeSince.IsZero() {
		w.writeSince = now
		w.sentWrites = writes
	}
	switch {
	case c.tokenEnded():
		c.closeLater(errLoginFailed)
	case now.Sub(w.writeSince) >= writeStall:
		c.closeLater(&closeError{
			kind: causeWriteStall,
			err:  stalled(left, now.Sub(w.writeSince), errWriteSlow, errWriteStall),
		})
	case now.Sub(w.frameSince) >= readStall:
		c.closeLater(&closeError{
			kind: causeReadStall,
			err:  stalled(received, now.Sub(w.frameSince), errReadSlow, errReadStall),
		})
	case idleMax > 0 && now.Sub(w.idleSince) >= idleMax:
		c.closeLater(&closeError{kind: causeIdle, err: errIdle})
	}
}

// closeLater closes the connection on a new goroutine. Closing waits for a file send in progress,
// which may be stuck on a failing disk.
func (c *Conn) closeLater(cause error) { go c.close(cause) }

// stalled returns the error for a connection that has transferred too few bytes in the given time.
func stalled(moved uint64, since time.Duration, slow, stall error) error {
	if moved > 0 {
		return fmt.Errorf("%w: %d bytes in %v, while others wait for the memory that it holds", slow, moved, since)
	}
	return fmt.Errorf("%w: no progress for %v", stall, since)
}
