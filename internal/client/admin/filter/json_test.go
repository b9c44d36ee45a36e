package filter

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestNumbersEqualTheirLiterals(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		literal := fmt.Sprint(int64(rng.Uint64()) >> rng.IntN(64))
		if rng.IntN(2) == 0 {
			literal += fmt.Sprint(".", rng.Uint64()>>rng.IntN(65))
		}
		if rng.IntN(2) == 0 {
			literal += fmt.Sprint("e", rng.IntN(800)-400)
		}
		d := document{raw: []byte(`{"n": ` + literal + ` }`)}
		got, err := d.get(path{steps: []string{"n"}}, &allowance{left: math.MaxInt64})
		if want := number(literal); err != nil || got != want {
			t.Fatalf("%s: got %#v and %v, want %#v", literal, got, err, want)
		}
	}
}

// A scan overwrites a record with the next one, which may have fields that are masked.
func TestResultsOutliveTheRecord(t *testing.T) {
	field, err := CompileValue("value.name")
	if err != nil {
		t.Fatal(err)
	}
	failing, err := CompileBounded("int(value.name) > 1")
	if err != nil {
		t.Fatal(err)
	}
	r := &kgo.Record{Value: []byte(`{"name":"Ada"}`)}
	name, _ := field.Eval(r)
	_, err = failing.Match(r)
	clear(r.Value)
	if name != "Ada" || err == nil || !strings.Contains(err.Error(), "Ada") {
		t.Errorf("got %q and the error %q", name, err)
	}
}
