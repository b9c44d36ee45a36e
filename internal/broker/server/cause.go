package server

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// causeKind classifies why a connection was closed or rejected. Each kind has its own log level and
// rate limit.
type causeKind uint8

const (
	causePeerClosed  causeKind = iota // the peer closed the connection
	causeStopped                      // the server is stopping, or rejects all connections
	causeIdle                         // no request for connections.max.idle.ms
	causeIO                           // a read or write failed
	causeProtocol                     // the peer does not speak the Kafka protocol
	causeTLS                          // a TLS handshake failed, or a record was invalid
	causeFrame                        // an invalid frame length
	causeTruncated                    // the peer closed in the middle of a frame
	causeHeader                       // an invalid request header
	causeUnsupported                  // an API or version that is not served
	causeHandler                      // the handler called Exchange.Close
	causeReadStall                    // a partly read request made no progress
	causeWriteStall                   // a partly written response made no progress
	causeSource                       // a Source of a response could not be read
	causeNode                         // a missing hello, or a failed node handshake
	causeSASL                         // a SASL login failed
	causeLoginClosed                  // the close that follows a logged causeSASL
	causeBug                          // a handler panicked or broke its contract
	causeLimit                        // too many connections
	causeAccept                       // accept failed
	causeKinds
)

// level returns the log level of a cause. Routine actions of peers and operators are not warnings.
func (k causeKind) level() slog.Level {
	switch k {
	case causePeerClosed, causeStopped, causeIdle, causeIO, causeLoginClosed:
		return slog.LevelDebug
	case causeTruncated:
		return slog.LevelInfo
	case causeSource, causeBug, causeAccept:
		return slog.LevelError
	default:
		return slog.LevelWarn
	}
}

// closeError is the reason why a connection was closed.
type closeError struct {
	kind causeKind
	err  error
}

func (e *closeError) Error() string { return e.err.Error() }
func (e *closeError) Unwrap() error { return e.err }

// ioCause classifies an error from a read or write.
func ioCause(err error) *closeError {
	var c *closeError
	switch {
	case errors.As(err, &c):
		return c
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return &closeError{kind: causePeerClosed, err: err}
	default:
		return &closeError{kind: causeIO, err: err}
	}
}

// frameCause classifies an error from wire.FrameLength.
func frameCause(err error) *closeError {
	kind := causeFrame
	if errors.Is(err, wire.ErrTLS) || errors.Is(err, wire.ErrHTTP) {
		kind = causeProtocol
	}
	return &closeError{kind: kind, err: err}
}

func unsupported(key, version int16) *closeError {
	if kmsg.RequestForKey(key) == nil {
		return &closeError{kind: causeUnsupported, err: fmt.Errorf("unknown API key %d", key)}
	}
	return &closeError{
		kind: causeUnsupported,
		err:  fmt.Errorf("%s version %d is not served", apiName(key), version),
	}
}

func apiName(key int16) string {
	if req := kmsg.RequestForKey(key); req != nil {
		return kmsg.NameForKey(key)
	}
	return "API key " + strconv.Itoa(int(key))
}
