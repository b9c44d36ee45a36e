package handler

import (
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

var tokenChanges = []kmsg.Key{kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken}

func TestForwardedTokenRequestsNeedAUsersOwnLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, "delegation.token.secret.key", "key")
		defer b.stop()
		asked := make(callers, 10)
		b.handlers.LocalController = asked
		node := b.dialControllerListener()
		for _, key := range tokenChanges {
			req := key.Request()
			req.SetVersion(2)
			forward := func(p ids.Principal, delegated bool) kmsg.Response {
				resp, err := wire.UnwrapResponse(req, ask[*kmsg.EnvelopeResponse](node, wire.WrapRequest(req, p, delegated, netip.Addr{}, "")))
				if err != nil {
					t.Fatal(err)
				}
				return resp
			}
			refused := controller.Reject(req, &controller.Refusal{Code: kerr.DelegationTokenRequestNotAllowed})
			errorCode := func(resp kmsg.Response) string { return string(resp.AppendTo(nil)[:2]) } // the first field of each
			for who, resp := range map[string]kmsg.Response{
				"a token login":       forward(ids.User("alice"), true),
				"an anonymous client": forward(ids.Anonymous, false),
				"a node":              ask[kmsg.Response](node, req),
			} {
				if len(asked) > 0 || errorCode(resp) != errorCode(refused) {
					t.Fatalf("%s of %s: %+v", key.Name(), who, resp)
				}
			}
			forward(ids.User("alice"), false)
			if len(asked) != 1 || (<-asked).Principal != ids.User("alice") {
				t.Fatalf("%s of a user was not decided for that user", key.Name())
			}
		}
	})
}
