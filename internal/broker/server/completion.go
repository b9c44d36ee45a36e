package server

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Completion describes a finished request to Deps.Completed.
type Completion struct {
	Key, Version int16
	Identity     *Identity
	FromNode     bool // the peer is a node of the cluster, not a client
	// RequestBytes and ResponseBytes are whole frames, with their length prefixes. ResponseBytes is
	// 0 if there is no response.
	RequestBytes, ResponseBytes int
	// Duration runs from the call of Handler.Serve until the response is handed to the connection.
	// It excludes reading the request and writing the response.
	Duration time.Duration
	// Closed is set if the handler closed the connection instead of responding, or if the
	// connection was closed before the response was ready.
	Closed bool

	// Response is what was passed to Exchange.Reply, and is valid only during the call. It is nil
	// if the handler encoded the response itself; ErrorCode then has what it passed to RecordError.
	Response  kmsg.Response
	ErrorCode int16
}

// uptime reads only the monotonic clock, which costs half as much as time.Now.
func (s *Server) uptime() time.Duration { return time.Since(s.created) }

// complete reports x to Deps.Completed. It is called once, by the owner of x, before the
// connection takes the response.
func (x *Exchange) complete(closed bool) {
	c := x.Conn
	response := x.response
	x.response = nil // x may wait a long time for earlier responses
	if x.metering.meter != nil {
		x.Pause()
		x.DropMeter()
	}
	if c.srv.completed == nil {
		return
	}
	done := Completion{
		Key: x.Key, Version: x.Version, Identity: c.Identity(), FromNode: c.node.Load() != nil,
		RequestBytes: x.requestBytes, Duration: c.srv.uptime() - x.started, Closed: closed || c.isClosed(),
		Response: response, ErrorCode: x.errorCode,
	}
	if !done.Closed {
		done.ResponseBytes = x.responseBytes()
	}
	c.srv.completed(done)
}

func (c *Conn) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.closed
}
