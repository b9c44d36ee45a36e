package handler

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// toGroupAsMember is toGroup for a request that needs Read on the group.
func toGroupAsMember[T kmsg.Response](h *Handlers, x *server.Exchange, groupID string, message kmsg.Request, answer func(T, error)) {
	if err := h.access(x).check(acl.Read, acl.Group, groupID); err != nil {
		var none T
		answer(none, err)
		return
	}
	toGroup(h, x, groupID, message, answer)
}

// toGroup has the coordinator of a group answer message. The handler returns meanwhile; message
// must not alias the request. answer gets what it says as a T, or an error.
func toGroup[T kmsg.Response](h *Handlers, x *server.Exchange, groupID string, message kmsg.Request, answer func(T, error)) {
	x.Defer()
	x.FreeBody()
	if groupID == "" && needsGroupID(message) {
		var none T
		answer(none, kerr.InvalidGroupID)
		return
	}
	h.askGroup(x, groupID, message, x.Unpipelined(), func(response any, err error) {
		resp, ok := response.(T)
		if err == nil && !ok {
			err = fmt.Errorf("the coordinator of group %q responded to a %T with a %T: %w", groupID, message, response, kerr.UnknownServerError)
		}
		answer(resp, err)
	})
}

// needsGroupID tells of which requests Kafka refuses an empty group id before it looks for a coordinator, which may not
// be ready. Offsets may be committed under one.
func needsGroupID(message kmsg.Request) bool {
	switch message.(type) {
	case *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest, *kmsg.HeartbeatRequest, *kmsg.LeaveGroupRequest, *kmsg.OffsetDeleteRequest:
		return true
	}
	return false
}

// askGroup asks about one group. alone is not for a request that names several: its groups share syncs.
func (h *Handlers) askGroup(x *server.Exchange, groupID string, message kmsg.Request, alone bool, answer func(any, error)) {
	req := &group.Request{ClientID: x.ClientID, ClientHost: javaHost(x.Conn.RemoteAddr()), Message: message}
	switch message.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest, *kmsg.JoinGroupRequest: // either can have a group's regular expressions resolved
		if a := h.access(x); a != nil {
			req.ACLs = a.rules
			req.MayDescribe = func(topic string) bool { return a.allows(acl.Describe, acl.Topic, topic) }
		}
	}
	h.Groups.Request(h.coordinatorPartition(&groupCoordinator, groupID), req, alone, answer)
}

// groupsMax is how many groups one request is about: anybody can make up millions, and each takes memory until all are answered. Those
// beyond have no answer, but from OffsetFetch, and Java's admin client asks for them again.
const groupsMax = 30_000

const manyGroups = "at most 30,000 groups per request; the rest are omitted from the response"

// firstGroups returns the groups that a request is about.
func firstGroups[T any](named []T) []T {
	if len(named) <= groupsMax {
		return named
	}
	return slices.Clone(named[:groupsMax]) // the rest is not kept
}

// gather calls done once it has been told n times that something has ended.
type gather struct {
	left atomic.Int32
	done func()
}

func newGather(n int, done func()) *gather {
	g := &gather{done: done}
	g.left.Store(int32(n) + 1) // one for the caller of end
	return g
}

func (g *gather) end() {
	if g.left.Add(-1) == 0 {
		g.done()
	}
}

// javaHost is InetAddress.toString of an address that was not looked up, as Kafka prints the host of a member.
func javaHost(addr net.Addr) string {
	host, _, err := net.SplitHostPort(addr.String())
	if err != nil {
		return "/" + addr.String()
	}
	ip := net.ParseIP(host)
	if ip == nil || ip.To4() != nil {
		return "/" + host
	}
	messages := make([]string, 0, net.IPv6len/2)
	for i := 0; i < net.IPv6len; i += 2 {
		messages = append(messages, fmt.Sprintf("%x", int(ip[i])<<8|int(ip[i+1])))
	}
	return "/" + strings.Join(messages, ":")
}
