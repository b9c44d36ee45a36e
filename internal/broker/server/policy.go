package server

import "slices"

// Policy is what a connection has to know about an API before it reads the rest of a request.
type Policy struct {
	// FrameBytesMax limits the frame. Config.RequestBytesMax applies as well.
	FrameBytesMax int
	Overlap       Overlap
	// Batches marks requests that carry record batches. They are read, and checksummed
	// incrementally, while earlier responses are outstanding, and keep their memory meanwhile.
	Batches bool
}

// Overlap says whether a request may start while responses to earlier requests of its connection
// are outstanding (ADR 0014). Only requests that do nothing but append to a log may.
type Overlap uint8

const (
	// OverlapNever waits for all earlier responses.
	OverlapNever Overlap = iota
	// OverlapAlways starts at once.
	OverlapAlways
	// OverlapAppends starts if every outstanding request is OverlapAlways or OverlapAppends.
	OverlapAppends
	// OverlapFromNodes starts at once on a node's connection, and is OverlapNever on a client's.
	OverlapFromNodes
)

// mayOverlapLocked reports whether a request may start, given the requests in flight.
func (c *Conn) mayOverlapLocked(overlap Overlap) bool {
	switch {
	case overlap == OverlapAlways, overlap == OverlapFromNodes && c.node.Load() != nil:
		return true
	case overlap == OverlapAppends:
		return !slices.ContainsFunc(c.mu.inFlight, func(x *Exchange) bool {
			return x.overlap != OverlapAlways && x.overlap != OverlapAppends
		})
	}
	return len(c.mu.inFlight) == 0
}
