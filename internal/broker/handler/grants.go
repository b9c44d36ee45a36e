package handler

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// grants remembers what a connection's client was allowed, so that Produce and Fetch neither search
// the rules nor allocate. Denials are not remembered. It belongs to the connection's goroutine. A
// nil grants allows everything.
type grants struct {
	access    *access
	principal ids.Principal     // of access
	byName    map[string]uint64 // bits of grantBit
	bytes     int               // of byName, about
}

const (
	// grantsBytesMax bounds byName, which is emptied when it is full. It holds some 2,000 topics.
	grantsBytesMax     = 192 << 10
	grantOverheadBytes = 64
)

func grantBit(op acl.Operation, resource acl.ResourceType) uint64 {
	return 1 << (16*int(resource-acl.Topic) + int(op))
}

// grants returns the grants of the connection for a new request.
func (h *Handlers) grants(x *server.Exchange) *grants {
	if h.authorizer == nil {
		return nil
	}
	state := stateOf(x.Conn)
	g := state.grants
	if principal := x.Conn.Identity().Principal; g == nil || g.principal != principal {
		a := h.access(x)
		if a == nil {
			return nil
		}
		g = &grants{access: a, principal: principal, byName: make(map[string]uint64)}
		state.grants = g
	}
	g.access.api, g.access.audited = x.Key, nil
	g.refresh()
	return g
}

// refresh forgets everything if the rules have changed.
func (g *grants) refresh() {
	if rules := g.access.h.Image().ACLs(); rules != g.access.rules {
		g.access.rules = rules
		g.forget()
	}
}

func (g *grants) forget() {
	clear(g.byName)
	g.bytes = 0
}

// check is access.check.
func (g *grants) check(op acl.Operation, resource acl.ResourceType, name string) error {
	if g == nil {
		return nil
	}
	bits, known := g.byName[name]
	if bits&grantBit(op, resource) != 0 {
		return nil
	}
	if err := g.access.check(op, resource, name); err != nil {
		return err
	}
	if !known {
		if g.bytes > grantsBytesMax {
			g.forget()
		}
		g.bytes += len(name) + grantOverheadBytes
	}
	g.byName[name] = bits | grantBit(op, resource)
	return nil
}

// checkBytes is check for a name that is part of a request.
func (g *grants) checkBytes(op acl.Operation, resource acl.ResourceType, name []byte) error {
	if g == nil || g.byName[string(name)]&grantBit(op, resource) != 0 {
		return nil
	}
	return g.check(op, resource, string(name))
}

// checkTopicID is check for a topic that a request names by its id.
func (g *grants) checkTopicID(op acl.Operation, id ids.TopicID) error {
	if g == nil {
		return nil
	}
	t, ok := g.access.h.PendingImage().TopicByID(id)
	if !ok {
		return kerr.UnknownTopicID
	}
	return g.check(op, acl.Topic, t.Name)
}
