package controller

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// session is what the controller has heard from one broker since this node leads. It is
// no metadata: a new leader begins anew, and gives every broker a whole session time.
type session struct {
	heard  time.Time  // silence is counted from here
	spoken bool       // the broker itself was heard, as opposed to being given time
	gone   bool       // its connection is closed and it cannot be reached
	silent bool       // what follows from its silence is decided; Core.Reset takes that back
	offset ids.Offset // how far its metadata was when it last told
	// left is the offset at which others know that the broker leads nothing any more, 0
	// where it does not leave.
	left ids.Offset
	// aside is how many replicas the broker had set aside at its last heartbeat; nil before the first.
	aside *int

	usage    Usage
	reported time.Time // when usage came, or zero
	asked    time.Time // since when a plan has been waiting for usage, or zero

	pressure balance.Reason    // see balance.PressureField
	stuck    map[string]string // see balance.StuckField
}

func (s *session) hear(now time.Time, offset ids.Offset) {
	s.heard, s.spoken, s.gone, s.silent = now, true, false, false
	s.offset = max(s.offset, offset)
}

// over tells whether the broker is to be taken as dead.
func (s *session) over(now time.Time, timeout time.Duration) bool {
	return s.gone || now.Sub(s.heard) >= timeout
}

// sessionTag holds the session timeout of the controller, in milliseconds, in answers to heartbeats and to registrations that have to wait for
// one to end. In Kafka these have none: nothing that a broker answers there depends on how long its session lasts.
const sessionTag = 10_002

func setSessionTimeout(answer *kmsg.Tags, timeout time.Duration) {
	answer.Set(sessionTag, binary.BigEndian.AppendUint64(nil, uint64(timeout.Milliseconds())))
}

// SessionTimeout returns after which silence the controller that has answered fences a broker, 0 where it does not say.
func SessionTimeout(answer *kmsg.Tags) (timeout time.Duration) {
	answer.Each(func(tag uint32, value []byte) {
		if tag == sessionTag && len(value) == 8 {
			timeout = time.Duration(binary.BigEndian.Uint64(value)) * time.Millisecond
		}
	})
	return timeout
}

// session returns the session of a broker, which begins now where there is none.
func (c *Core) session(id ids.NodeID, now time.Time) *session {
	s := c.sessions[id]
	if s == nil {
		s = &session{heard: now, offset: ids.NoOffset}
		c.sessions[id] = s
	}
	return s
}

// Lead begins the sessions anew: this node decides from now on.
func (c *Core) Lead(now time.Time) {
	clear(c.sessions)
	c.relief = relief{}
	c.timeline = ids.ZeroUUID
	c.looked, c.balanced, c.reviewed = now, now, time.Time{}
}

// Look tells what time it is, at least twice in a session time. Time in which nobody
// looked is not held against brokers: this node stood still, or took no heartbeats.
func (c *Core) Look(now time.Time) {
	if gap := now.Sub(c.looked); gap > c.config.SessionTimeout/2 {
		for _, s := range c.sessions {
			if s.heard = s.heard.Add(gap); s.heard.After(now) {
				s.heard = now
			}
		}
	}
	c.looked = now
}

// Gone tells that the connection of a broker is closed and that it cannot be reached:
// Expire finds its session over.
func (c *Core) Gone(node ids.NodeID, epoch int64, now time.Time) {
	if b, ok := c.settled(node); ok && b.Epoch == epoch {
		c.session(node, now).gone = true
	}
}
