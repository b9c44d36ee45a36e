package signals

import (
	"fmt"
	"testing"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
)

var signalled = []cdc.Name{{Schema: "public", Table: "t"}, {Schema: "public", Table: "My.(t)"}, {Schema: "other", Table: "u"}}

func TestSignals(t *testing.T) {
	for _, c := range []struct {
		kind, data, selected string
		refused              bool
	}{
		{executeSignal, `{"data-collections": ["PUBLIC.t", "x"], "type": "BLOCKING"}`, "[public.t] [x]", false},
		{executeSignal, `{"data-collections": ["\"public\".\"My.(t)\"", ".*\\.u"], "additional-conditions": []}`, "[public.My.(t) other.u] []", false},
		{executeSignal, `{"data-collections": ["public.t"], "additional-conditions": [{"filter": "id = 1"}]}`, "[public.t] []", true},
		{executeSignal, `{"data-collections": ["public.t"], "additional-condition": "id = 1"}`, "[public.t] []", true},
		{executeSignal, `{"data-collections": ["("], "type": "partial"}`, "[] [(]", true},
		{executeSignal, "", "[] []", true},
		{stopSignal, "", "[public.t public.My.(t) other.u] []", false},
		{stopSignal, `{"data-collections": "public.t"}`, "[public.t public.My.(t) other.u] []", true},
	} {
		s := ParseSignal(c.kind, c.data)
		if got := fmt.Sprint(s.Select(signalled)); got != c.selected || (s.Refusal != nil) != c.refused {
			t.Errorf("%s %s: got %s, %v", c.kind, c.data, got, s.Refusal)
		}
	}
}

func FuzzSignal(f *testing.F) {
	f.Add(executeSignal, `{"data-collections": ["public.t"], "additional-condition": "x"}`)
	f.Add(stopSignal, "{")
	f.Fuzz(func(t *testing.T, kind, data string) {
		s, running := ParseSignal(kind, data), ledger.Work{}.Scan("", false)
		s.Select(signalled)
		if s.Refusal != nil && s.Apply(running, false).Job != running.Job {
			t.Error("a refused signal has changed a snapshot")
		}
	})
}
