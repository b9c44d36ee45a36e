package broker

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/security/certs"
)

func TestControllerWithTLSAvoidsUnencryptedListeners(t *testing.T) {
	plain := metadata.Endpoint{Host: "plain", Port: 1, Protocol: protocolNumber(config.Plaintext)}
	secure := metadata.Endpoint{Host: "secure", Port: 1, Protocol: protocolNumber(config.SASLSSL)}
	for _, c := range []struct {
		controllerTLS *certs.Source
		endpoints     []metadata.Endpoint
		want          []string
	}{
		{new(certs.Source), []metadata.Endpoint{plain, secure}, []string{"secure:1"}},
		{new(certs.Source), []metadata.Endpoint{plain}, []string{"plain:1"}},
		{nil, []metadata.Endpoint{plain, secure}, []string{"plain:1"}},
	} {
		var got []string
		for _, to := range (&nodes{controllerTLS: c.controllerTLS}).routes(&metadata.Broker{Endpoints: c.endpoints}, nil) {
			got = append(got, to.address)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: the routes are %v", c, got)
		}
	}
}
