package datagen

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestQuickstartsFitTheirSchemasAndEnd(t *testing.T) {
	for name, q := range quickstarts {
		cfg, _ := Quickstart.Settings.Parse(map[string]string{"kafka.topic": "t", "quickstart": strings.ToUpper(name), "max.interval": "0", "iterations": "3"})
		s, err := Quickstart.NewSource(t.Context(), &connect.SourceTask{Task: connect.Task{Connector: connect.Connector{Config: cfg}, Count: 1}})
		if err != nil {
			t.Fatal(err)
		}
		batch, err := s.Poll(t.Context())
		if err != nil || len(batch.Records) != 3 {
			t.Fatalf("%s: got %d records, %v", name, len(batch.Records), err)
		}
		r := batch.Records[2]
		key := connect.Data{Value: r.Value.Value.(*connect.Struct).Get(q.keyField)}
		if err := r.Value.Validate(); err != nil || r.Topic != "t" || r.Key.String() != key.String() {
			t.Errorf("%s: got %v, %v", name, r, err)
		}
	}
}

func TestQuickstartRefusals(t *testing.T) {
	for want, cfg := range map[string]connect.Config{
		"quickstart: ":      {},
		"schema.string: ":   {"quickstart": "users", "schema.string": "{}"},
		"schema.keyfield: ": {"quickstart": "users", "schema.keyfield": "id"},
	} {
		if err := Quickstart.Validate(t.Context(), &connect.Connector{Config: cfg}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
