package handler

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// callers is a controller that reports who each request is for, and rejects it.
type callers chan controller.Caller

func (c callers) Do(_ context.Context, caller controller.Caller, req kmsg.Request) kmsg.Response {
	c <- caller
	return controller.Reject(req, &controller.Refusal{Code: kerr.NotController})
}

// dialControllerListener connects another node to the handler of controller listeners.
func (b *broker) dialControllerListener() *client {
	srv, err := server.New(server.DefaultConfig(), server.Deps{Handler: b.handlers.ControllerListener(), Peers: b, Logger: b.handlers.Logger})
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { srv.Stop(context.Background()) })
	other := &broker{t: b.t, listener: newMemListener()}
	go srv.ServeNodes(other.listener, "CONTROLLER")
	return other.dialAsNode()
}

// It fails too for an API of the registry that has no row in the controller's table.
func TestTheControllerLearnsWhoAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, "authorizer.class.name", config.StandardAuthorizer, "allow.everyone.if.no.acl.found", "true")
		defer b.stop()
		local, forwarded := make(callers, 1), make(callers, 1)
		b.handlers.LocalController, b.handlers.Controller = local, forwarded
		client, node := b.dial(), b.dialControllerListener()
		defer client.close()
		alice := controller.Caller{Broker: otherNode, Principal: ids.Principal{Type: "User", Name: "alice"}, Address: netip.MustParseAddr("2001:db8::1"), ClientID: "app"}
		byQuorum := []kmsg.Key{kmsg.DescribeQuorum, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterController}
		for _, a := range APIs() {
			if slices.Contains(tokenChanges, a.Key) { // they need a login: see TestForwardedTokenRequestsNeedAUsersOwnLogin
				continue
			}
			for version := a.Min; a.byController != nil && version <= a.Max; version++ {
				req := a.Key.Request()
				req.SetVersion(version)
				want := func(form string, asked callers, want controller.Caller) {
					if slices.Contains(byQuorum, a.Key) {
						return
					}
					if len(asked) == 0 {
						t.Fatalf("%s v%d %s: the controller was not asked", a.Key.Name(), version, form)
					}
					if got := <-asked; got != want {
						t.Errorf("%s v%d %s: decided for %+v, want %+v", a.Key.Name(), version, form, got, want)
					}
				}
				direct := ask[kmsg.Response](client, req)
				want("from a client", forwarded, controller.Caller{Broker: testNode, Principal: ids.Anonymous, ClientID: client.id})
				ask[kmsg.Response](node, req)
				want("bare", local, controller.Caller{Broker: otherNode})
				resp, err := wire.UnwrapResponse(req, ask[*kmsg.EnvelopeResponse](node, wire.WrapRequest(req, alice.Principal, alice.Delegated, alice.Address, alice.ClientID)))
				if err != nil || !slices.Equal(resp.AppendTo(nil), direct.AppendTo(nil)) {
					t.Fatalf("%s v%d in an Envelope: %+v, %v; want %+v", a.Key.Name(), version, resp, err, direct)
				}
				want("in an Envelope", local, alice)
			}
		}
	})
}

func TestBadEnvelopesAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		node := b.dialControllerListener()
		wrap := func(req kmsg.Request) *kmsg.EnvelopeRequest {
			return wire.WrapRequest(req, ids.Anonymous, false, netip.Addr{}, "")
		}
		damaged := func(damage func(*kmsg.EnvelopeRequest)) *kmsg.EnvelopeRequest {
			e := wrap(&kmsg.CreateTopicsRequest{Version: 7})
			damage(e)
			return e
		}
		for _, c := range []struct {
			name     string
			envelope *kmsg.EnvelopeRequest
			want     *kerr.Error
		}{
			{"a broker's API", wrap(&kmsg.MetadataRequest{}), kerr.UnsupportedVersion},
			{"an unserved version", wrap(&kmsg.CreateTopicsRequest{Version: 1}), kerr.UnsupportedVersion},
			{"a node's API", wrap(internalRequests(otherNode)[1]), kerr.InvalidRequest},
			{"an Envelope", wrap(wrap(&kmsg.CreateTopicsRequest{Version: 7})), kerr.InvalidRequest},
			{"no principal", damaged(func(e *kmsg.EnvelopeRequest) { e.RequestPrincipal = nil }), kerr.PrincipalDeserializationFailure},
			{"a newer principal", damaged(func(e *kmsg.EnvelopeRequest) { e.RequestPrincipal[1] = 1 }), kerr.PrincipalDeserializationFailure},
			{"a short address", damaged(func(e *kmsg.EnvelopeRequest) { e.ClientHostAddress = []byte{1} }), kerr.InvalidRequest},
			{"a short header", damaged(func(e *kmsg.EnvelopeRequest) { e.RequestData = e.RequestData[:5] }), kerr.InvalidRequest},
			{"a short body", damaged(func(e *kmsg.EnvelopeRequest) { e.RequestData = e.RequestData[:13] }), kerr.InvalidRequest},
		} {
			wantCode(t, c.name, ask[*kmsg.EnvelopeResponse](node, c.envelope).ErrorCode, c.want)
		}
	})
}

// A client that could send an Envelope could claim any principal.
func TestClientsCannotSendEnvelopes(t *testing.T) {
	var h Handlers
	for _, listener := range []server.Handler{h.BrokerListener(), h.ControllerListener()} {
		if _, served := listener.Policy(int16(kmsg.Envelope), 0, false); served {
			t.Error("Envelope is served to a client")
		}
	}
}
