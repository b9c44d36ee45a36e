package history

import (
	"slices"
	"strings"
	"testing"
)

var (
	a0, a1 = Input{0, 0, "a", "0"}, Input{0, 1, "a", "2"}
	b0, b1 = Input{1, 0, "b", "1"}, Input{1, 1, "b", "3"}
)

// exactlyOnce has one transaction with each fate. Key a goes to output partition 0, and b to 1.
func exactlyOnce() *TxnHistory {
	first, second := []Input{a0, b0}, []Input{a1, b1}
	return &TxnHistory{
		Inputs: []Input{a0, b0, a1, b1},
		Events: []TxnEvent{
			{"aborted", TxnOpen, first}, {"aborted", TxnAborted, nil},
			{"committed", TxnOpen, first}, {"committed", TxnCommitting, nil}, {"committed", TxnCommitted, nil},
			{"abandoned", TxnOpen, second},
			{"doubt-no", TxnOpen, second}, {"doubt-no", TxnCommitting, nil},
			{"doubt-yes", TxnOpen, second}, {"doubt-yes", TxnCommitting, nil},
		},
		Final: []Output{{0, 2, "committed", a0}, {1, 2, "committed", b0}, {0, 8, "doubt-yes", a1}, {1, 8, "doubt-yes", b1}},
		Fetches: []OffsetFetch{
			{4, []GroupOffset{{0, -1, ""}, {1, 1, "committed"}}}, // while the commit is in flight
			{5, []GroupOffset{{0, 1, "committed"}}},
		},
		FinalOffsets: []GroupOffset{{0, 2, "doubt-yes"}, {1, 2, "doubt-yes"}},
	}
}

func TestExactlyOnceHistoryPasses(t *testing.T) {
	h := exactlyOnce()
	h.Live = []Output{h.Final[1], h.Final[3], h.Final[0], h.Final[2]} // partitions interleave differently
	v := h.Check()
	const want = "4 inputs, 4 outputs, 1 transactions committed, 1 aborted, 1 abandoned, 2 in doubt, 1 of those committed, 3 stable offsets checked"
	if v.Err() != nil || v.String() != want {
		t.Errorf("got %v, %v\nwant %s", v, v.Err(), want)
	}
}

// Each case gives exactly the kinds of violation that it must cause. Unless it sets Live, both
// consumers got the same.
var txnAnomalies = map[string]struct {
	want  []string
	spoil func(*TxnHistory)
}{
	"an abort takes effect":            {[]string{abortedRead}, func(h *TxnHistory) { h.Events[4].State = TxnAborted }},
	"an open transaction takes effect": {[]string{abortedRead}, func(h *TxnHistory) { h.Events = h.Events[:9] }},
	"a transaction in doubt is split":  {[]string{tornTxn}, func(h *TxnHistory) { h.Final[3].Txn = "doubt-no" }},
	"a commit reaches one partition":   {[]string{tornTxn, lostWrite}, func(h *TxnHistory) { h.Final = h.Final[1:] }},
	"an input is skipped":              {[]string{lostWrite}, func(h *TxnHistory) { h.Inputs = append(h.Inputs, Input{0, 2, "a", "4"}) }},
	"a lost commit is made up for":     {[]string{lostWrite}, func(h *TxnHistory) { h.Events[7].State = TxnCommitted }},
	"a batch is appended twice":        {[]string{duplicatedWrite}, func(h *TxnHistory) { h.Final = append(h.Final, Output{1, 9, "doubt-yes", b1}) }},
	"a key is out of order": {[]string{reorderedKey}, func(h *TxnHistory) {
		h.Final[0], h.Final[2] = Output{0, 2, "doubt-yes", a1}, Output{0, 8, "committed", a0}
	}},
	"a key is in two partitions":         {[]string{reorderedKey}, func(h *TxnHistory) { h.Final[2].Partition = 2 }},
	"aborted offsets take effect":        {[]string{offsetsApart}, func(h *TxnHistory) { h.Fetches[0].Offsets[0] = GroupOffset{0, 1, "aborted"} }},
	"offsets in doubt take effect alone": {[]string{offsetsApart}, func(h *TxnHistory) { h.FinalOffsets[0].Txn = "doubt-no" }},
	"output in doubt takes effect alone": {[]string{offsetsApart}, func(h *TxnHistory) { h.FinalOffsets[0] = GroupOffset{0, 1, "committed"} }},
	"an offset is behind a commit":       {[]string{offsetsApart}, func(h *TxnHistory) { h.Fetches[0].EventsBefore = 5 }},
	"an offset has another value":        {[]string{offsetsApart}, func(h *TxnHistory) { h.Fetches[1].Offsets[0].Offset = 2 }},
	"a final offset is missing":          {[]string{offsetsApart}, func(h *TxnHistory) { h.FinalOffsets = h.FinalOffsets[:1] }},
	"the live consumer misses a record":  {[]string{unstableRead}, func(h *TxnHistory) { h.Live = h.Final[:3] }},
	"an output has no input":             {[]string{phantomWrite}, func(h *TxnHistory) { h.Inputs = h.Inputs[1:] }},
	"an output has no transaction": {[]string{phantomWrite, tornTxn}, func(h *TxnHistory) {
		h.Final[0].Txn = "unknown"
	}},
	"two transactions in doubt commit the same input": {[]string{duplicatedWrite}, func(h *TxnHistory) {
		h.Final = append(h.Final, Output{0, 10, "doubt-no", a1}, Output{1, 10, "doubt-no", b1})
	}},
	"only the live consumer gets an aborted record": {[]string{abortedRead, unstableRead}, func(h *TxnHistory) {
		h.Live = append([]Output{{0, 0, "aborted", a0}}, h.Final...)
	}},
}

func TestTxnAnomaliesAreCaught(t *testing.T) {
	for name, c := range txnAnomalies {
		t.Run(name, func(t *testing.T) {
			h := exactlyOnce()
			if c.spoil(h); h.Live == nil {
				h.Live = h.Final
			}
			v := h.Check()
			var got []string
			for _, violation := range v.Violations {
				got = append(got, violation.Kind)
			}
			slices.Sort(got)
			if want := slices.Sorted(slices.Values(c.want)); !slices.Equal(slices.Compact(got), want) {
				t.Fatalf("got %v, want %q", v.Violations, want)
			}
			for _, kind := range c.want {
				if !strings.Contains(v.Err().Error(), kind) {
					t.Errorf("the error does not mention %q: %v", kind, v.Err())
				}
			}
		})
	}
}
