//go:build linux

package main

import (
	"strings"
	"testing"
)

func TestResultsAreComparedWithTheBatch(t *testing.T) {
	edge := joinWindow.Milliseconds()
	want := batch(
		[]event{{"a", 1, edge}, {"b", 1 + products, edge}},
		[]event{{"a", 0, 0}, {"a", 1, 2 * edge}, {"a", 2, 2*edge + 1}, {"c", 3, edge}},
	)
	half, whole := total{1, 1, 1}, total{2, 2 + products, 1 + products}
	right := []pair{{1, 0}, {1, 1}}
	for name, c := range map[string]struct {
		totals []total
		pairs  []pair
		err    string
	}{
		"right":           {[]total{half, whole}, right, ""},
		"lost order":      {[]total{half}, right, "the total of product 1 is"},
		"counted twice":   {[]total{whole, whole.add(1)}, right, "the total of product 1 is"},
		"goes backwards":  {[]total{whole, half, whole}, right, "went from"},
		"repeated update": {[]total{whole, whole}, right, "went from"},
		"missing pair":    {[]total{whole}, right[:1], "is missing"},
		"duplicated pair": {[]total{whole}, []pair{{1, 0}, {1, 1}, {1, 0}}, "is duplicated"},
		"wrong pair":      {[]total{whole}, []pair{{1, 0}, {1, 1}, {1, 2}}, "does not match"},
	} {
		err := check(c.totals, c.pairs, want)
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: got %v, want %q", name, err, c.err)
		}
	}
}

func check(totals []total, pairs []pair, want results) error {
	got := newResults()
	for _, t := range totals {
		if err := got.addTotal(1, t); err != nil {
			return err
		}
	}
	for _, p := range pairs {
		if err := got.addPair(p); err != nil {
			return err
		}
	}
	return got.diff(want)
}
