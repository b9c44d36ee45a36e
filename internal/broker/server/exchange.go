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
	// Serve serves one request. It runs on the connection's goroutine and calls, once,
	// one of Reply, ReplyBody, NoReply and Close before it returns, or Later, and one
	// of these afterwards.
	Serve(x *Exchange)
}

// Source is bytes that an answer contains; a pointer to a log.Slice is one. It is used by
// one goroutine at a time and released once, after it was sent or when it never will be.
type Source interface {
	// Len returns the number of bytes.
	Len() int
	// ReadAt reads len(p) bytes from off, which together are not beyond Len.
	ReadAt(p []byte, off int64) (int, error)
	// File returns the file that holds the bytes and the position of the first one; nil
	// where there is none. Both are good until Release.
	File() (vfs.File, int64)
	// Suspect says, before Release, that the file did not give the bytes.
	Suspect()
	// Release gives the bytes back to their owner.
	Release()
}

// Part says that the bytes of Source follow the first At bytes of the body that it belongs to.
type Part struct {
	At     int
	Source Source
}

// Exchange is one request and its answer. It belongs to the handler until the answer is
// given, and must not be touched after that.
type Exchange struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      string // empty also where the client sent null
	// Body is what follows the request header. It aliases a pooled chunk and is valid
	// until the answer is given, or until Park or FreeBody.
	Body []byte
	Conn *Conn

	overlap      Overlap
	requestBytes int
	started      time.Duration // Server.uptime; set only for Deps.Completed
	response     kmsg.Response // of Reply, until complete
	errorCode    int16         // of RecordError
	metering     metering
	onReply      func(kmsg.Response)
	onPark       func()

	buf      *buffer // of Buffer; the handler's until the answer is given
	deferred bool    // set on the connection's goroutine before anybody else knows x

	// The rest is guarded by Conn.mu where later is set, and otherwise the connection's
	// goroutine's.
	state   exchangeState
	serving bool   // Serve has not returned
	chunk   *chunk // holds Body and is pinned for it
	cause   error  // of Close
}

type exchangeState uint8

const (
	statePending   exchangeState = iota
	stateResponded               // and waiting for the answers before it
	stateDone                    // its answer is the connection's
)

// Reply answers with resp, which has the version that it is to be encoded in.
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

// OnReply has Reply call f before it sends the response. f must not block.
func (x *Exchange) OnReply(f func(kmsg.Response)) { x.onReply = f }

// OnPark has each Park call f. f must not block.
func (x *Exchange) OnPark(f func()) { x.onPark = f }

// RecordError records an error code of a response that is not given with Reply, for Deps.Completed.
// The first one that is not 0 is kept.
func (x *Exchange) RecordError(code int16) {
	if x.errorCode == 0 {
		x.errorCode = code
	}
}

// Buffer returns a pooled slice to which the body of an answer is appended for
// ReplyBody. What it holds already is the frame's beginning.
func (x *Exchange) Buffer() []byte {
	if x.buf == nil {
		x.buf = x.Conn.memory.takeBuffer()
	}
	b := append(x.buf.b[:0], 0, 0, 0, 0) // the length, which ReplyBody fills in
	return wire.AppendResponseHeader(b, x.Key, x.Version, x.CorrelationID)
}

// ReplyBody answers with a body that was appended to Buffer, with the bytes of parts put
// in where they say. The slice of parts stays the caller's; their sources are released
// by the connection, in any case. A body of nil is what kmsg makes of a string that is too long.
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

// NoReply ends an exchange that has no answer (acks=0).
func (x *Exchange) NoReply() {
	x.complete(false)
	x.Conn.respond(x)
}

// Close closes the connection, without an answer and with one line in the log that names
// the peer and the cause. Answers to earlier requests that are ready still leave.
func (x *Exchange) Close(cause error) {
	x.complete(true)
	if x.deferred {
		x.Conn.close(&closeError{causeHandler, cause})
		x.Conn.respond(x)
		return
	}
	x.cause = &closeError{causeHandler, cause}
	x.state = stateDone
}

// Defer says that the answer comes later, from any goroutine: Serve may return. The
// connection then goes on with the next request if that may overlap (ADR 0014), and waits otherwise.
func (x *Exchange) Defer() {
	if x.deferred {
		return
	}
	x.Pause()
	x.deferred, x.serving = true, true
	x.Conn.reserveSlot(x)
}

// Sums returns checksums of Body as it came, for Serve until it returns; nil for a small one and for those that hold no batches.
func (x *Exchange) Sums() *checksum.Sums { return x.Conn.in.sums }

// Charge counts memory that the handler uses for this request against Config.MemoryBytes, until
// Discharge. It does not wait: other requests do, if the budget is used up.
func (x *Exchange) Charge(bytes int) { x.Conn.memory.charge(bytes) }

// Discharge undoes Charge. The handler calls it before it responds.
func (x *Exchange) Discharge(bytes int) { x.Conn.memory.discharge(bytes) }

// Unpipelined tells, on the connection's goroutine, that the client waits for this answer before it
// sends more, as far as its last requests show. A handler that has to wait for something may then
// as well do it itself, on this goroutine.
func (x *Exchange) Unpipelined() bool { return x.Conn.unpipelined >= unpipelinedMin }

// FreeBody gives the bytes of the request back early. A handler that waits long for
// its answer calls it once it needs them no more.
func (x *Exchange) FreeBody() {
	x.Body = nil
	if x.deferred {
		x.Conn.mu.Lock()
		x.Conn.unpinLocked(x)
		x.Conn.mu.Unlock()
	}
}

// Done returns a channel that is closed when the connection or the server is ending: a
// handler that waits on the connection's goroutine gives up then. Who asks is about to
// wait, so answers to earlier requests leave first. It does not tell that the peer has
// gone: nobody reads from the connection meanwhile.
func (x *Exchange) Done() <-chan struct{} { return x.Context().Done() }

// Context returns a context that ends when Done does.
func (x *Exchange) Context() context.Context {
	x.Flush()
	return x.Conn.context()
}

// Flush has the answers to earlier requests leave, for a handler that is about to wait whether or not anything ends.
func (x *Exchange) Flush() {
	if !x.deferred {
		x.Pause()
		x.Conn.flush()
	}
}

// Park is Done for a handler that may wait long on the connection's goroutine, such as
// Fetch: it also gives the memory of the request back, after which Body is nil.
func (x *Exchange) Park() <-chan struct{} {
	x.Body = nil
	if x.onPark != nil {
		x.onPark()
	}
	if !x.deferred {
		x.Conn.park() // before the peer is waited for, which may not take earlier answers
		x.Conn.shrink(chunkBytes[0])
	}
	return x.Done()
}

// checkResponded reports a handler that returned without an answer.
func (x *Exchange) checkResponded() error {
	if x.state != statePending {
		return nil
	}
	x.complete(true)
	return invariant.Check(false, "the handler of %s version %d returned without a response", apiName(x.Key), x.Version)
}
