package main

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

func TestRealRegistrySumsOrdersOfBothVersions(t *testing.T) {
	url := embedded.Start(t, embedded.SchemaRegistry()).SchemaRegistryURL()
	client, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Timeout: time.Minute}))
	if err != nil {
		t.Fatal(err)
	}
	registry := serde.NewRegistry(client)
	d := streamstest.New(t, func(b *streams.Builder) { sum(b, registry) })

	for _, version := range []struct {
		fields string
		order  map[string]any
	}{
		{``, map[string]any{"cents": 450}},
		{`, {"name": "discount", "type": "long", "default": 0}`, map[string]any{"cents": 300, "discount": 50}},
	} {
		schema := serde.WithSchema(`{"type": "record", "name": "Purchase", "fields": [{"name": "cents", "type": "long"}` + version.fields + `]}`)
		purchases := streams.NewTopic("purchases", streams.String, serde.Avro[map[string]any](registry, "purchases-value", schema))
		streamstest.Input(d, purchases).Send("ada", version.order)
	}

	totals := streams.NewTopic("totals", streams.String, serde.Avro[Total](registry, "totals-value"))
	if got, want := streamstest.Output(d, totals).Values(), []Total{{1, 450}, {2, 700}}; !slices.Equal(got, want) {
		t.Errorf("totals are %v, want %v", got, want)
	}
}
