package window

import (
	"fmt"
	"time"
)

// Kind says how records are assigned to windows.
type Kind int

// The kinds of windows. The zero Kind is none of them.
const (
	// Fixed windows start at the multiples of Advance. They are tumbling or hopping.
	Fixed Kind = iota + 1
	// Sliding windows end at a record, or start just after one.
	Sliding
	// Sessions reach from one record to another, with no pause in between longer than Size.
	Sessions
	// CustomWindows and CustomSessions are assigned by a processor. Only the latter include their end.
	CustomWindows
	CustomSessions
)

// Spec describes the windows of one store. Its numbers are milliseconds.
type Spec struct {
	Kind          Kind
	Size, Advance int64
	Grace         int64
	// Retention is how long a window can be read after it has closed.
	Retention int64
	// OnClose emits each window once, when it closes, in place of each update.
	OnClose bool
	// Idle is the timeout of an operator.IdleClock, or 0.
	Idle time.Duration
}

// Span is the time that a window covers.
type Span struct{ Start, End int64 }

// maxTime is the latest time of a record. Sums of it and a few durations cannot overflow.
const maxTime = 1 << 62

// String describes what decides the meaning of the stored bytes. It is part of a store's layout, so
// its wording never changes.
func (s Spec) String() string {
	switch s.Kind {
	case Fixed:
		return fmt.Sprintf("windows of %d ms every %d ms", s.Size, s.Advance)
	case Sliding:
		return fmt.Sprintf("sliding windows of %d ms", s.Size)
	case Sessions:
		return fmt.Sprintf("sessions with a gap of %d ms", s.Size)
	case CustomSessions:
		return "session store"
	default:
		return "window store"
	}
}

// inclusive returns 1 if a window includes the millisecond of its end, and otherwise 0.
func (s Spec) inclusive() int64 {
	if s.Kind == Fixed || s.Kind == CustomWindows {
		return 0
	}
	return 1
}

// closedThrough returns the latest end of a window that is closed at the given clock.
func (s Spec) closedThrough(clock int64) int64 {
	through := clock - s.Grace - s.inclusive()
	if s.Kind == Sessions {
		through -= s.Size // a record within the gap would extend the session
	}
	return through
}

// expiredThrough returns the latest end of a window that has expired at the given clock.
func (s Spec) expiredThrough(clock int64) int64 { return s.closedThrough(clock) - s.Retention }

// unusedThrough returns the latest end of a window that may be deleted at the given clock.
func (s Spec) unusedThrough(clock int64) int64 {
	if s.Kind == Sliding {
		// A record is accepted up to Size behind the open windows, and reads those that end up to
		// Size before it.
		return s.closedThrough(clock) - max(s.Retention, 2*s.Size)
	}
	return s.expiredThrough(clock)
}

// timeToClose returns how far the clock must move to close every window that has a record.
func (s Spec) timeToClose() int64 { return s.Size + s.Grace + s.inclusive() }
