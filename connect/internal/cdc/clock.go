package cdc

import "time"

// A Clock gives each event a later time than the one before, even if the system's clock is set back,
// or the task moves to a worker whose clock is behind. Sinks order events around a truncation by that
// time where the source has no LSN. A nil Clock is the system's.
type Clock struct {
	// Last is the time of the last event, in nanoseconds since 1970. The connector keeps it in its offset.
	Last int64
}

func (c *Clock) now() time.Time {
	if c == nil {
		return time.Now()
	}
	c.Last = max(c.Last+1, time.Now().UnixNano())
	return time.Unix(0, c.Last)
}
