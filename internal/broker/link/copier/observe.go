package copier

import (
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// problemDelay is how long a problem must have lasted to be reported. Most pass with the next attempt.
const problemDelay = 2 * time.Second

// Observation is what a leader knows of a partition's source. Each number is -1 if it is unknown.
type Observation struct {
	SourceEnd ids.Offset `json:"source_end"`
	// ContactMs is the age of SourceEnd, and LagMs the time since the log last had all that the source had.
	ContactMs int64 `json:"contact_ms"`
	LagMs     int64 `json:"lag_ms"`
	// QuietMs is how long SourceEnd was seen not to grow.
	QuietMs int64 `json:"quiet_ms"`
	// Verified is set while the source's log is known to continue the copy.
	Verified bool   `json:"verified"`
	Problem  string `json:"problem,omitempty"`
}

// Unobserved returns the observation of a partition that has had no contact with its source.
func Unobserved() Observation {
	return Observation{SourceEnd: ids.NoOffset, ContactMs: -1, LagMs: -1, QuietMs: -1}
}

// seen is what a part has learned from the source.
type seen struct {
	sync.Mutex // leaf
	start, end ids.Offset
	// firstStart is the source's log start offset when the copy began, if this part began it.
	firstStart    ids.Offset
	contact, grew time.Time // zero without a response
	verified      bool

	// caughtUp is when the source last had nothing that the log lacks now. It becomes markTime once the log has
	// reached markEnd.
	caughtUp, markTime time.Time
	markEnd            ids.Offset

	problem                     error
	failingSince, suspicionFrom time.Time
}

// noteResponse takes in a successful fetch that was sent at a time. start and end are the source's offsets,
// or -1 if they are unchanged. verified is set if the log, which ends at copied, has no batch left to compare.
func (s *seen) noteResponse(sent time.Time, start, end, copied ids.Offset, verified bool) {
	s.Lock()
	defer s.Unlock()
	if end < 0 && s.contact.IsZero() {
		return
	}
	now := time.Now()
	if end >= 0 && (end != s.end || s.contact.IsZero()) {
		s.end = end
		s.grew = now
	}
	s.contact = now
	s.verified = verified
	if !verified {
		return
	}
	s.start = max(s.start, start)
	s.problem = nil
	s.failingSince, s.suspicionFrom = time.Time{}, time.Time{}
	if copied >= s.markEnd {
		s.caughtUp = s.markTime
		s.markEnd, s.markTime = s.end, sent
	}
	if copied >= s.end {
		s.caughtUp = now
		s.markEnd, s.markTime = s.end, now
	}
}

// noteProblem returns for how long every problem has been a fault.
func (p *part) noteProblem(problem error, isFault bool) time.Duration {
	s := &p.seen
	s.Lock()
	defer s.Unlock()
	now := time.Now()
	if s.failingSince.IsZero() {
		s.failingSince = now
	}
	s.problem = problem
	s.verified = false
	if !isFault {
		s.suspicionFrom = time.Time{}
		return 0
	}
	if s.suspicionFrom.IsZero() {
		s.suspicionFrom = now
	}
	return now.Sub(s.suspicionFrom)
}

func (p *part) failingFor() time.Duration {
	p.seen.Lock()
	defer p.seen.Unlock()
	if p.seen.problem == nil {
		return 0
	}
	return time.Since(p.seen.failingSince)
}

func (p *part) observe() Observation {
	s := &p.seen
	s.Lock()
	defer s.Unlock()
	o := Unobserved()
	if s.problem != nil && time.Since(s.failingSince) >= problemDelay {
		o.Problem = s.problem.Error()
	}
	if !s.caughtUp.IsZero() {
		o.LagMs = time.Since(s.caughtUp).Milliseconds()
	}
	if s.contact.IsZero() {
		return o
	}
	o.SourceEnd = s.end
	o.ContactMs = time.Since(s.contact).Milliseconds()
	o.QuietMs = s.contact.Sub(s.grew).Milliseconds()
	o.Verified = s.verified
	switch waiting := s.verified && p.active.Load() && time.Since(s.contact) < 2*fetchWait; {
	case waiting && s.caughtUp.Equal(s.contact):
		o.LagMs = 0 // a fetch is waiting, and the next record would end it
	case s.caughtUp.IsZero():
		o.LagMs = time.Since(p.created).Milliseconds() // at least
	}
	return o
}
