package broker

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
)

func TestAdvertisedPortZeroIsThePortOfTheSameListener(t *testing.T) {
	cfg, err := config.New([]settings.Entry{
		{Name: "node.id", Value: "1"},
		{Name: "listeners", Value: "HIDDEN://localhost:9091,PLAINTEXT://localhost:9092"},
		{Name: "listener.security.protocol.map", Value: "HIDDEN:PLAINTEXT,PLAINTEXT:PLAINTEXT"},
		{Name: "advertised.listeners", Value: "PLAINTEXT://localhost:0"},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []metadata.Endpoint{{Listener: "PLAINTEXT", Host: "localhost", Port: 9092}}
	if got := (&brokerRole{node: &node{cfg: cfg}}).endpoints(); !slices.Equal(got, want) {
		t.Errorf("endpoints %v, want %v", got, want)
	}
}
