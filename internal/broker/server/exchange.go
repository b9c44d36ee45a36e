package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Handler serves requests.
type Handler interface {
	// Policy reports whether this API key and version are served, to a node of the cluster or to
	// a client, and how. A request that is not served closes its connection.
	Policy(key, version int16, node bool) (policy Policy, served bool)
	// Serve serves one request, on the connection's goroutine. It must call exactly one of Reply,
	// ReplyBody, NoReply and Close, either before it returns or, after calling Defer, at any later
	// time.
	Serve(x *Exchange)
}

// A Source is a range of bytes in a response that is not in its body, such as a *segment.Slice. It
// is used by one goroutine at a time, and is released exactly once: after it has been sent, or when
// the response is discarded.
type Source interface {
	// Len returns the number of bytes.
	Len() int
	// ReadAt reads len(p) bytes at off. The range must lie within Len.
	ReadAt(p []byte, off int64) (int, error)
	// File returns the file that holds the bytes, or nil, and their position in it. Both are valid
	// until Release.
	File() (vfs.File, int64)
	// Suspect reports, before Release, that the bytes could not be read from the file.
	Suspect()
	// Release returns the bytes to their owner.
	Release()
}

// A Part inserts the bytes of Source into a response body, after its first At bytes.
type Part struct {
	At     int
	Source Source
	// InMemory has the bytes count against the memory budget while they are sent, like those of the body.
	InMemory bool
}

// An Exchange is one request and its response. Java: RequestChannel.Request.
//
// The handler owns it from the call of Handler.Serve until it ends the exchange with Reply,
// ReplyBody, NoReply or Close. Exchanges are pooled, so the handler must not touch it after that.
//
// Body is not a copy: it points into the chunk that the request was read into, and that is where a
// produced batch is validated and from where it is written to the log. The chunk counts against the
// memory budget of all connections, so a handler that is about to wait should release it. There are
// two ways to wait:
//
//   - Call Defer and FreeBody, return from Serve, and respond from another goroutine. The
//     connection can start further requests meanwhile. Produce does this.
//   - Call Park, and block on the connection's goroutine. Nothing is read from the connection
//     meanwhile. Fetch does this.
type Exchange struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      string // empty if the client sent null
	// Body is the request after its header. It is valid until the exchange ends, or until Park or
	// FreeBody.
	Body []byte
	Conn *Conn

	overlap      Overlap
	requestBytes int
	started      time.Duration // Server.uptime; set only for Deps.Completed
	response     kmsg.Response // set by Reply, cleared by complete
	errorCode    int16         // set by RecordError
	metering     metering
	onReply      func(kmsg.Response)
	onPark       func()

	buf      *buffer // backs Buffer; owned by the handler until it responds
	deferred bool    // set on the connection's goroutine before x is shared

	// The remaining fields are guarded by Conn.mu if deferred is set, and are otherwise owned by
	// the connection's goroutine.
	state   exchangeState
	serving bool   // Serve has not returned
	chunk   *chunk // holds Body, and is pinned by this exchange
	cause   error  // set by Close
}

type exchangeState uint8

const (
	statePending   exchangeState = iota
	stateResponded               // waiting for earlier responses
	stateDone                    // the connection has taken the response
)

// Reply encodes resp and sends it. The caller must have set its version.
func (x *Exchange) Reply(resp kmsg.Response) {
	if f := x.onReply; f != nil {
		x.onReply = nil
		f(resp)
	}
	x.response = resp
	if x.metering.meter != nil {
		x.setThrottle(resp)
	}
	x.ReplyBody(resp.AppendTo(x.Buffer()), nil)
}

// OnReply makes Reply call f before it sends the response. f must not block.
func (x *Exchange) OnReply(f func(kmsg.Response)) { x.onReply = f }

// OnPark makes each Park call f. f must not block.
func (x *Exchange) OnPark(f func()) { x.onPark = f }

// RecordError records an error code for Deps.Completed, if the response is not sent with Reply. The
// first nonzero code is kept.
func (x *Exchange) RecordError(code int16) {
	if x.errorCode == 0 {
		x.errorCode = code
	}
}

// Buffer returns a pooled slice that holds the frame's length prefix and the response header. The
// handler appends the response body to it, and passes the result to ReplyBody.
func (x *Exchange) Buffer() []byte {
	if x.buf == nil {
		x.buf = x.Conn.memory.takeBuffer()
	}
	b := append(x.buf.b[:0], 0, 0, 0, 0) // the length, which ReplyBody fills in
	return wire.AppendResponseHeader(b, x.Key, x.Version, x.CorrelationID)
}

// ReplyBody sends a response that was appended to Buffer, with parts inserted at their positions.
// The caller keeps the parts slice, and the connection releases the sources. A nil body, which kmsg
// returns for a string that is too long, closes the connection.
func (x *Exchange) ReplyBody(body []byte, parts []Part) {
	if body == nil {
		x.Close(fmt.Errorf("the response to %s has a string that is longer than Kafka allows", apiName(x.Key)))
		return
	}
	n := len(body)
	for i := range parts {
		n += parts[i].Source.Len()
	}
	binary.BigEndian.PutUint32(body, uint32(n-wire.LengthBytes))
	x.buf.b = body
	x.buf.parts = append(x.buf.parts[:0], parts...)
	x.complete(false)
	x.Conn.respond(x)
}

// NoReply ends an exchange that has no response (acks=0).
func (x *Exchange) NoReply() {
	x.complete(false)
	x.Conn.respond(x)
}

// Close closes the connection instead of responding, and logs the peer and the cause. Unless the
// exchange is deferred, earlier responses that are ready are still sent.
func (x *Exchange) Close(cause error) {
	x.complete(true)
	if x.deferred {
		x.Conn.close(&closeError{kind: causeHandler, err: cause})
		x.Conn.respond(x)
		return
	}
	x.cause = &closeError{kind: causeHandler, err: cause}
	x.state = stateDone
}

// Defer allows Serve to return before the response, which may then be sent from any goroutine. The
// connection starts the next request meanwhile if its Policy allows the overlap (ADR 0014).
func (x *Exchange) Defer() {
	if x.deferred {
		return
	}
	x.Pause()
	x.deferred = true
	x.serving = true
	x.Conn.reserveSlot(x)
}

// DeferWhileConnected calls Defer and FreeBody, for work without a time limit. Unlike Context, the
// result also ends when the peer disconnects, unless it has sent a further request that must wait.
func (x *Exchange) DeferWhileConnected() context.Context {
	c := x.Conn
	if c.listening == nil {
		c.listening, c.stopListening = context.WithCancel(c.context())
	}
	x.Defer()
	x.FreeBody()
	return c.listening
}

// Sums returns the checksums that were computed while the request was read. They are valid until
// Serve returns. The result is nil for small requests, and for those without batches.
func (x *Exchange) Sums() *checksum.Sums { return x.Conn.in.sums }

// Charge counts memory that the handler uses for this request against Config.MemoryBytes, until
// Discharge. It never blocks; if the budget is exhausted, other requests wait.
func (x *Exchange) Charge(bytes int) { x.Conn.memory.charge(bytes) }

// Discharge undoes Charge. The handler calls it before it responds.
func (x *Exchange) Discharge(bytes int) { x.Conn.memory.discharge(bytes) }

// Unpipelined reports whether the client appears to wait for each response before it sends the next
// request. The connection's goroutine then has nothing else to do, so the handler may as well do
// slow work on it, such as an fsync. It must be called on that goroutine.
func (x *Exchange) Unpipelined() bool { return x.Conn.unpipelined >= unpipelinedMin }

// FreeBody releases the request's bytes early, and sets Body to nil. A deferred handler calls it
// before a long wait.
func (x *Exchange) FreeBody() {
	x.Body = nil
	if x.deferred {
		x.Conn.mu.Lock()
		x.Conn.unpinLocked(x)
		x.Conn.mu.Unlock()
	}
}

// Done returns a channel that is closed when the connection is closed or the server begins to stop.
// A handler that blocks on the connection's goroutine must return then. Done calls Flush, since its
// caller is about to wait. It does not detect that the peer has disconnected, because nothing reads
// from the connection meanwhile.
func (x *Exchange) Done() <-chan struct{} { return x.Context().Done() }

// Context is like Done, but returns a context.
func (x *Exchange) Context() context.Context {
	x.Flush()
	return x.Conn.context()
}

// Flush writes the responses to earlier requests. A handler calls it before it blocks.
func (x *Exchange) Flush() {
	if !x.deferred {
		x.Pause()
		x.Conn.flush()
	}
}

// Park is like Done, for a handler that may block for a long time, such as Fetch. It also releases
// the request's memory, and sets Body to nil.
func (x *Exchange) Park() <-chan struct{} {
	x.Body = nil
	if x.onPark != nil {
		x.onPark()
	}
	if !x.deferred {
		// Release the memory first: Done flushes, which blocks if the peer is not reading.
		x.Conn.park()
		x.Conn.shrink(chunkBytes[0])
	}
	return x.Done()
}

// checkResponded returns an error if the handler returned without responding or deferring.
func (x *Exchange) checkResponded() error {
	if x.state != statePending {
		return nil
	}
	x.complete(true)
	return invariant.Check(false, "the handler of %s version %d returned without a response", apiName(x.Key), x.Version)
}
