package handler

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

// serveDiagnostics serves a request for a part of a debug bundle, and reports whether req is one. The work
// ends when the client disconnects.
func (h *Handlers) serveDiagnostics(x *server.Exchange, req *kmsg.DescribeClusterRequest) bool {
	asked, err := debugapi.RequestField.Get(&req.UnknownTags)
	switch {
	case err != nil:
		replyDiagnostics(x, debugapi.Response{}, fmt.Errorf("%w: %w", err, kerr.InvalidRequest))
		return true
	case asked == nil:
		return false
	}
	a, err := h.admitDiagnostics(x, asked)
	if err != nil {
		replyDiagnostics(x, debugapi.Response{}, err)
		return true
	}
	e := audit.Event{
		Type: audit.Change, Principal: asked.Principal, Address: asked.Address, Listener: x.Conn.Listener(), API: kmsg.NameForKey(x.Key),
		Operation: "debug-bundle", Resource: fmt.Sprint("node:", asked.Node), Detail: string(asked.Part),
	}
	ctx := x.DeferWhileConnected()
	go func() {
		resp, err := h.Diagnose(ctx, *asked)
		if err != nil {
			resp = debugapi.Response{ErrorCode: kerr.UnknownServerError.Code, Message: err.Error()}
		} else if asked.Part == debugapi.PartStatus {
			resp.HiddenTopics = h.countHiddenTopics(a)
		}
		e.Outcome, e.Error = changeOutcome(resp.ErrorCode)
		h.Audit.Record(e)
		replyDiagnostics(x, resp, nil)
	}()
	return true
}

// admitDiagnostics fills in who asks and of which node, and checks the right. A log names all topics and
// users, so that is Alter on the cluster, with which a client can grant itself any other. Both the node that
// passes a request on and the one that serves it check, because either may lack the authorizer.
func (h *Handlers) admitDiagnostics(x *server.Exchange, asked *debugapi.Request) (*access, error) {
	a := h.access(x)
	_, fromNode := x.Conn.Node()
	if !fromNode {
		asked.Principal, asked.Address = x.Conn.Identity().Principal.String(), x.Conn.RemoteIP()
	} else if h.authorizer != nil {
		a = &access{h: h, rules: h.Image().ACLs(), who: acl.Subject{Principal: asked.Principal, Address: asked.Address}, api: x.Key}
	}
	if fromNode || asked.Node < 0 { // a request is passed on only once
		asked.Node = int32(h.Node)
	}
	if err := a.checkCluster(acl.Alter); err != nil {
		return nil, err
	}
	if h.Diagnose == nil {
		return nil, fmt.Errorf("debug.bundle.enable is false on node %d: %w", h.Node, kerr.PolicyViolation)
	}
	return a, nil
}

func (h *Handlers) countHiddenTopics(a *access) (n int) {
	for t := range h.Image().Topics() {
		if !a.allows(acl.Describe, acl.Topic, t.Name) {
			n++
		}
	}
	return n
}

func replyDiagnostics(x *server.Exchange, part debugapi.Response, err error) {
	if err != nil {
		part = debugapi.Response{ErrorCode: code(err), Message: *message(err)}
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	debugapi.ResponseField.Set(&resp.UnknownTags, part)
	reply(x, resp)
}
