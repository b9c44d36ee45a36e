package values

import (
	"errors"
	"testing"
)

func TestCacheIsBounded(t *testing.T) {
	for _, test := range []struct{ maxEntries, size, want int }{{0, 1, 1000}, {3, 1, 3}, {0, 1 << 20, 4}} {
		c, most := Cache[int, int]{MaxEntries: test.maxEntries}, 0
		for i := range 5000 {
			c.Put(i, -i, test.size)
			if v, ok := c.Get(i); !ok || v != -i {
				t.Fatalf("the entry %d was not kept", i)
			}
			most = max(most, len(c.entries))
		}
		if most != test.want {
			t.Errorf("%+v: it held %d entries", test, most)
		}
	}
}

func TestParseDecimal(t *testing.T) {
	for text, want := range map[string]string{"-1.50": "-1.50", "+2e3": "2000", ".5": "0.5", "15E-3": "0.015", "-0.01": "-0.01"} {
		if d, err := ParseDecimal(text); err != nil || d.String() != want {
			t.Errorf("%s: got %v, %v", text, d, err)
		}
	}
	for _, text := range []string{"", ".", "e1", "1e", ".-5", "1_0", "1.2.3", "0x10", "1e16384", "1e-99999999999"} {
		if d, err := ParseDecimal(text); err == nil {
			t.Errorf("%q was read as %v", text, d)
		}
	}
}

func TestInFieldBoundsThePath(t *testing.T) {
	err := ErrRequired
	for range 1000 {
		err = InField("name", err)
	}
	if !errors.Is(err, ErrRequired) || len(err.Error()) > 300 {
		t.Errorf("got %v", err)
	}
}
