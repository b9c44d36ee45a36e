package broker

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Earlier releases close the connection on an Envelope, so it is sent only once they are gone.
func TestForwardingUsesEnvelopesFromItsLevel(t *testing.T) {
	client := controller.Caller{Broker: 1, Principal: ids.Anonymous, Address: netip.MustParseAddr("192.0.2.1")}
	own := controller.Caller{Broker: 1}
	for _, c := range []struct {
		level        int16
		caller, want controller.Caller
	}{{5, client, own}, {6, client, client}, {6, own, own}} {
		synctest.Test(t, func(t *testing.T) {
			delta := metadata.NewDelta(nil)
			if err := delta.Replay(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: c.level}); err != nil {
				t.Fatal(err)
			}
			img := delta.Apply(1, 1)
			var received []controller.Caller
			codes := []int16{kerr.NotController.Code, kerr.BrokerIDNotRegistered.Code}
			f := &forwarder{
				node: 1, leader: func() ids.NodeID { return 2 }, image: func() *metadata.Image { return img }, logger: slog.New(slog.DiscardHandler),
				ask: func(_ context.Context, _ ids.NodeID, req kmsg.Request) (kmsg.Response, error) {
					resp := &kmsg.UnregisterBrokerResponse{ErrorCode: codes[len(received)]}
					envelope, wrapped := req.(*kmsg.EnvelopeRequest)
					if !wrapped {
						received = append(received, own)
						return resp, nil
					}
					inner, err := wire.UnwrapRequest(envelope)
					received = append(received, controller.Caller{Broker: 1, Principal: inner.Principal, Address: inner.Address})
					return inner.WrapResponse(resp), err
				},
			}
			resp := f.Do(t.Context(), c.caller, &kmsg.UnregisterBrokerRequest{}).(*kmsg.UnregisterBrokerResponse)
			if resp.ErrorCode != codes[1] || !slices.Equal(received, []controller.Caller{c.want, c.want}) {
				t.Errorf("level %d: error %d after requests for %+v; want a retry, and both for %+v", c.level, resp.ErrorCode, received, c.want)
			}
		})
	}
}
