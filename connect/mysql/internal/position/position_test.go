package position

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect/internal/cdc"
)

const uuidA, uuidB = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"

func set(t *testing.T, text string) Set {
	t.Helper()
	s, err := ParseSet(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSetAgreesWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	sources := []string{uuidA, uuidA + ":tag", uuidB}
	for range 50 {
		var s Set
		model := map[GTID]bool{}
		for range 80 {
			g := GTID{Source: sources[random.IntN(len(sources))], Number: 1 + random.Uint64N(20)}
			next := s.With(g)
			if s.Has(g) != model[g] || !next.Has(g) || !next.Contains(s) || s.Contains(next) != model[g] || !reflect.DeepEqual(set(t, next.String()), next) {
				t.Fatalf("%s with %s is %s", s, g, next)
			}
			s, model[g] = next, true
		}
	}
}

func TestDomains(t *testing.T) {
	s := set(t, "7-1-3, 0-2-9,0-1-5")
	if s.String() != "0-2-9,7-1-3" || !s.Contains(set(t, "0-1-5")) || s.Contains(set(t, "1-1-1")) {
		t.Errorf("got %s", s)
	}
	if got := s.With(GTID{Source: "0", Server: 3, Number: 4}).String(); got != "0-3-4,7-1-3" {
		t.Errorf("after a lower number: %s", got)
	}
	for state, want := range map[string]bool{"0-2-9,0-3-12,7-1-3": false, "0-2-8,0-3-12,7-1-3": true, "0-2-9": true} {
		if _, missing := (Position{GTIDs: s}).MissingFrom(state); missing != want {
			t.Errorf("%s: got %v", state, missing)
		}
	}
}

func FuzzParseSet(f *testing.F) {
	for _, seed := range []string{"", "0-1-5,2-1-1", uuidA + ":1-5:7:tag:1,\n" + uuidB + ":3", uuidA + ":0", "0-1-5,"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSet(text); err == nil && (!reflect.DeepEqual(set(t, s.String()), s) || strings.ContainsAny(s.String(), `'\`)) {
			t.Errorf("%q has become %q", text, s)
		}
	})
}

func TestStoredForm(t *testing.T) {
	stored := map[string]any{
		"format": int64(1), "gtids": "0-1-5",
		"log":      `{"server":"1","file":"binlog.000002","created":1700000000,"offset":400}`,
		"pieces":   `{"0-1-6":{"tables":{"t":{"rows":3,"sum":9}},"counts":{"d.t":3}}}`,
		"snapshot": `[{"gtids":"0-1-5","database":"d","table":"t","key":["/w=="],"order":"o","void":true},{"gtids":"0-1-8"}]`,
	}
	if p, err := Parse(stored); err != nil || !maps.Equal(p.Offset(), stored) {
		t.Errorf("got %v, %v", p.Offset(), err)
	}
	for name := range stored {
		damaged := maps.Clone(stored)
		damaged[name] = int64(2)
		if _, err := Parse(damaged); !strings.Contains(fmt.Sprint(err), name) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestDebeziumsSetCanStartLate(t *testing.T) {
	p, err := Parse(map[string]any{"gtids": uuidA + ":37-40:45", "file": "binlog.000001", "pos": int64(4)})
	if err != nil || p.GTIDs.String() != uuidA+":1-40:45" {
		t.Errorf("got %s, %v", p.GTIDs, err)
	}
}

func TestParts(t *testing.T) {
	p := Position{Parts: []Part{{GTIDs: set(t, "0-1-5"), Database: "d", Table: "m", Key: [][]byte{{1}}}, {GTIDs: set(t, "0-1-8")}}}
	for _, c := range []struct {
		table              string
		number             uint64
		within, void, want bool
	}{
		{table: "a", number: 6},
		{table: "m", number: 6, within: true},
		{table: "m", number: 6, want: true},
		{table: "m", number: 6, void: true},
		{table: "z", number: 8, void: true, want: true},
		{table: "z", number: 9},
	} {
		q := p
		if c.void {
			q = p.Void(cdc.Name{Schema: "d", Table: "m"})
		}
		got, _ := q.InParts(cdc.Name{Schema: "d", Table: c.table}, GTID{Source: "0", Number: c.number}, func(Part) (bool, error) { return c.within, nil })
		if got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
