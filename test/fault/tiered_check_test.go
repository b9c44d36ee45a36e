//go:build linux

package main

import (
	"testing"

	"github.com/moldau/moldau/test/harness/history"
)

func TestTieredCheck(t *testing.T) {
	at := func(offset, seq int64) history.Read {
		return history.Read{Offset: offset, ID: history.ID{Seq: seq}}
	}
	a, b, c, d, e := at(0, 0), at(1, 1), at(3, 2), at(5, 3), at(6, 4)
	for name, tt := range map[string]struct {
		readers [][]history.Read
		ok      bool
	}{
		"a doubtful commit failed":    {[][]history.Read{{a}, {a, b}}, true},
		"a doubtful commit succeeded": {[][]history.Read{{a, b, d, e}, {a, b}}, true},
		"torn":                        {[][]history.Read{{a, b, e}}, false},
		"lost":                        {[][]history.Read{{b}}, false},
		"reordered":                   {[][]history.Read{{b, a}}, false},
		"repeated":                    {[][]history.Read{{a, b, b}}, false},
		"duplicated":                  {[][]history.Read{{a, b, at(2, 1)}}, false},
		"aborted":                     {[][]history.Read{{a, b, c}}, false},
		"a later reader has a gap":    {[][]history.Read{{a, b}, {b}}, false},
	} {
		var ledger writeLedger
		ledger.add([]history.Read{a, b}, committed)
		ledger.add([]history.Read{c}, aborted)
		ledger.add([]history.Read{d, e}, inDoubt)
		var got transcript
		ok := true
		for _, reads := range tt.readers {
			for i, r := range reads {
				ok = ok && got.add(i, r) == nil
			}
		}
		if _, err := ledger.check(&got); (ok && err == nil) != tt.ok {
			t.Errorf("%s: the reads were accepted: %t, and the check returned %v", name, ok, err)
		}
	}
}
