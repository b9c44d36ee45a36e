//go:build linux

package main

import "fmt"

// results is the output of the application, or that of the batch computation.
type results struct {
	totals map[int64]total // the last of each product
	pairs  map[pair]bool
}

func newResults() results { return results{map[int64]total{}, map[pair]bool{}} }

// batch computes the results of an input, without package streams.
func batch(orders, payments []event) results {
	r := newResults()
	byAccount := map[string][]event{}
	for _, p := range payments {
		byAccount[p.account] = append(byAccount[p.account], p)
	}
	for _, o := range orders {
		r.totals[productOf(o.id)] = r.totals[productOf(o.id)].add(o.id)
		for _, p := range byAccount[o.account] {
			if max(o.time-p.time, p.time-o.time) <= joinWindow.Milliseconds() {
				r.pairs[pair{o.id, p.id}] = true
			}
		}
	}
	return r
}

// addTotal requires each update to count more orders than the one before.
func (r results) addTotal(product int64, t total) error {
	if last := r.totals[product]; t.Count <= last.Count || t.Sum < last.Sum || t.Newest < last.Newest {
		return fmt.Errorf("the total of product %d went from %+v to %+v", product, last, t)
	}
	r.totals[product] = t
	return nil
}

func (r results) addPair(p pair) error {
	if r.pairs[p] {
		return fmt.Errorf("the pair %+v is duplicated", p)
	}
	r.pairs[p] = true
	return nil
}

// counted returns the number of orders in the totals.
func (r results) counted() (orders int64) {
	for _, t := range r.totals {
		orders += t.Count
	}
	return orders
}

// diff describes a difference between r and want, or returns nil.
func (r results) diff(want results) error {
	for _, products := range []map[int64]total{want.totals, r.totals} {
		for product := range products {
			if got := r.totals[product]; got != want.totals[product] {
				return fmt.Errorf("the total of product %d is %+v, want %+v", product, got, want.totals[product])
			}
		}
	}
	for p := range want.pairs {
		if !r.pairs[p] {
			return fmt.Errorf("the pair %+v is missing (%d pairs, want %d)", p, len(r.pairs), len(want.pairs))
		}
	}
	for p := range r.pairs {
		if !want.pairs[p] {
			return fmt.Errorf("the pair %+v does not match (%d pairs, want %d)", p, len(r.pairs), len(want.pairs))
		}
	}
	return nil
}
