package peer

import (
	"net"
	"time"
)

// silenceMax is how long the system at the other end may confirm nothing before a connection counts as lost: broker.session.timeout.ms
// by default. Without a bound TCP waits longer and longer between two attempts to send what was lost, so that nodes whose link was cut would hear of
// each other only as long after its end as it had lasted.
const silenceMax = 3 * time.Second

// boundSilence has the system end a connection over which nothing is confirmed for silenceMax. What goes over others than TCP is none of its.
func boundSilence(conn any) {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		boundSilence(wrapper.NetConn())
		return
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	// Errors say that the connection is closed, which its next use finds out.
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: int(silenceMax / time.Second)})
	boundUnconfirmed(tcp)
}
