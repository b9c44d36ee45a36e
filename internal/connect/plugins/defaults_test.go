package plugins

import (
	"context"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestPluginDefaultsForWorkerSettings(t *testing.T) {
	catalog, err := NewCatalog("1", []connect.Plugin{{
		Class:     "example.Source",
		NewSource: func(context.Context, *connect.SourceTask) (connect.Source, error) { return nil, nil },
		Settings:  connect.Settings{{Name: "transaction.boundary", Default: "interval"}, {Name: "errors.tolerance", Default: "all"}, {Name: "own", Default: "x"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	cfg := (&Loader{Catalog: catalog}).Load(map[string]string{"name": "c", "connector.class": "example.Source"}).Config
	if cfg["transaction.boundary"] != "interval" || cfg["errors.tolerance"] != "all" || cfg["own"] != "x" {
		t.Errorf("got %v", cfg)
	}
}
