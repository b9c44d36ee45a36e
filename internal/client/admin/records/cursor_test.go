package records

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestCursorFitsURL(t *testing.T) {
	random, c := rand.New(rand.NewPCG(1, 2)), cursor{backward: true, topic: math.MaxUint32}
	for range 1000 {
		c.positions = append(c.positions, 5_000_000_000+random.Int64N(100_000_000))
	}
	c.positions[7] = unplaced
	if got, err := parseCursor(c.String()); err != nil || !reflect.DeepEqual(got, c) || len(c.String()) > 6000 {
		t.Errorf("%d characters, %v", len(c.String()), err)
	}
}

func FuzzParseCursor(f *testing.F) {
	f.Add(cursor{positions: []int64{unplaced, 0, math.MaxInt64}}.String())
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseCursor(text)
		if err != nil {
			return
		}
		if again, err := parseCursor(c.String()); err != nil || !reflect.DeepEqual(again, c) || slices.Min(append(c.positions, 0)) < unplaced {
			t.Errorf("%+v comes back as %+v, %v", c, again, err)
		}
	})
}
