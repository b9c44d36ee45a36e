package handler

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// Links runs the cluster's links. It is implemented by *link.Service.
type Links interface {
	// Do carries out a command whose rights have been checked.
	Do(context.Context, linkapi.Command) linkapi.Outcome
	// Peer returns the function that serves another broker's request in the tags, or nil if they have none.
	Peer(in *kmsg.Tags) func(ctx context.Context, out *kmsg.Tags)
	// HandOver brings a group's offsets in partitions of read-only topics up to date with the source, and returns
	// those that are not yet. state is what the group has. It takes a few seconds at most.
	HandOver(ctx context.Context, group string, state linkapi.GroupState, asked []linkapi.Place) (pending []linkapi.Place)
	// Recommit returns nil if the source of a link has committed a transaction that this cluster does not know, and
	// otherwise the producer's error.
	Recommit(ctx context.Context, transactionalID string, producer ids.ProducerID, epoch ids.ProducerEpoch) error
}

// serveLink serves a request that has a command for links, or another broker's request about them, and
// reports whether it has one. It runs until it is done or the sender disconnects.
func (h *Handlers) serveLink(x *server.Exchange, req *kmsg.AlterReplicaLogDirsRequest) bool {
	if h.Links == nil {
		return false
	}
	var serve func(context.Context, *kmsg.Tags)
	if _, node := x.Conn.Node(); node {
		serve = h.Links.Peer(&req.UnknownTags)
	} else {
		serve = h.linkCommand(h.access(x), req)
	}
	if serve == nil {
		return false
	}
	ctx := x.DeferWhileConnected()
	go func() {
		resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
		serve(ctx, &resp.UnknownTags)
		reply(x, resp)
	}()
	return true
}

// linkCommand returns the function that serves a client's command, or nil if the request has none.
func (h *Handlers) linkCommand(a *access, req *kmsg.AlterReplicaLogDirsRequest) func(context.Context, *kmsg.Tags) {
	cmd, err := linkapi.CommandField.Get(&req.UnknownTags)
	switch {
	case err != nil: // which could quote credentials
		err = fmt.Errorf("the command for links cannot be read: %w", kerr.InvalidRequest)
	case cmd == nil:
		return nil
	case len(req.Dirs) > 0:
		err = fmt.Errorf("a command for links cannot be combined with moves: %w", kerr.InvalidRequest)
	case cmd.Op == linkapi.OpStatus:
		err = a.checkCluster(acl.Describe)
	default: // whoever may alter the cluster may also grant themselves any right
		err = a.checkCluster(acl.Alter)
	}
	return func(ctx context.Context, out *kmsg.Tags) {
		var outcome linkapi.Outcome
		if err == nil {
			outcome, err = h.doLinkCommand(ctx, a, cmd)
		}
		if err != nil {
			outcome = linkapi.Outcome{ErrorCode: code(err), Message: *message(err)}
		}
		linkapi.OutcomeField.Set(out, outcome)
	}
}

// doLinkCommand carries out a command that the client has the right to send.
func (h *Handlers) doLinkCommand(ctx context.Context, a *access, cmd *linkapi.Command) (linkapi.Outcome, error) {
	if cmd.Op == linkapi.OpStatus && cmd.IfAny && len(slices.Collect(h.Image().Links())) == 0 {
		return linkapi.Outcome{}, nil
	}
	if a.allowsCluster(acl.Alter) {
		return h.Links.Do(ctx, *cmd), nil
	}
	if err := a.checkLinkPatterns(h.Image(), cmd); err != nil {
		return linkapi.Outcome{}, err
	}
	outcome := h.Links.Do(ctx, *cmd)
	a.maskLinks(h.Image(), &outcome)
	return outcome, nil
}
