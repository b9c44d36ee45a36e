package peer

import (
	"crypto/tls"
	"errors"
	"net"
)

// ErrTLS reports that a plaintext hello was answered with a TLS alert.
var ErrTLS = errors.New("the other node's listener uses TLS; map the listener to SSL in this node's listener.security.protocol.map")

// tlsAlertPrefix is the type and version of a TLS alert record.
const tlsAlertPrefix = 0x150303

// OverTLS adapts a TLS connection for traffic between nodes, which relies on Close not waiting.
// tls.Conn.Close would first write an alert, for seconds if the other node is stalled. Frames
// carry their length, so a connection that is cut short is noticed without the alert.
func OverTLS(conn *tls.Conn) net.Conn { return overTLS{conn} }

type overTLS struct{ *tls.Conn }

func (c overTLS) Close() error { return c.NetConn().Close() }
