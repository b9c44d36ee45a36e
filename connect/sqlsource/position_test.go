package sqlsource

import (
	"reflect"
	"testing"

	"github.com/moldau/moldau/connect"
)

func FuzzPosition(f *testing.F) {
	f.Add("\xff%2 +", int64(1<<62+1))
	f.Add(`{"version":1,"at":["%"],"by":["id"]}`, int64(0))
	f.Fuzz(func(t *testing.T, text string, n int64) {
		if p, err := parsePosition(map[string]any{ownField: text}); err == nil && len(p.At) != len(p.By) {
			t.Errorf("accepted %+v", p)
		}
		p := position{Version: positionVersion, Plain: map[string]int64{numberField: n}, At: place{text}, By: []string{"id"}, Rows: n}
		offset := p.offset()
		if got, err := parsePosition(offset); err != nil || !reflect.DeepEqual(got, p) {
			t.Errorf("got %+v and %v, want %+v", got, err, p)
		}
		offset[numberField] = n - 1
		if got, err := parsePosition(offset); err != nil || got.At != nil || got.Plain[numberField] != n-1 {
			t.Errorf("a changed offset gives %+v and %v", got, err)
		}
	})
}

func TestRefusedOffsets(t *testing.T) {
	type fields = map[string]any
	table := fields{"table": "t"}
	for _, o := range []connect.SourceOffset{
		{Partition: fields{"table": "t", "protocol": int64(1)}, Offset: fields{numberField: int64(1)}},
		{Partition: table, Offset: fields{numberField: "1"}},
		{Partition: table, Offset: fields{"id": int64(1)}},
		{Partition: table, Offset: fields{nanosField: int64(1)}},
		{Partition: table, Offset: fields{ownField: `{"version":2}`}},
	} {
		if validateOffset(o) == nil {
			t.Errorf("accepted %v", o)
		}
	}
}
