package main

import (
	"fmt"
	"strings"
	"testing"
)

// transactionLines returns the lines of a transaction that starts at base in every partition.
func transactionLines(prefix string, base int) string {
	var b strings.Builder
	for i := range 30 {
		fmt.Fprintf(&b, "record %d %d %s-%d\n", i%3, base+i/3, prefix, i)
	}
	return b.String()
}

func TestJudgeTransactions(t *testing.T) {
	first, aborted, last := transactionLines("first", 0), transactionLines("aborted", 11), transactionLines("last", 22)
	for _, tt := range []struct {
		name, lines string
		uncommitted bool
		want        string // part of the error; empty if there is none
	}{
		{"committed", first + last, false, ""},
		{"uncommitted", first + aborted + last, true, ""},
		{"one aborted record", first + "record 1 11 aborted-1\n" + last, false, "partition 1:"},
		{"aborted records never written", first + last, true, "partition 0:"},
		{"lost record", first + strings.Replace(last, "record 2 31 last-29\n", "", 1), false, "partition 2:"},
		{"duplicate", first + last + "record 0 40 last-27\n", false, "partition 0:"},
		{"reordered", transactionLines("last", 0) + transactionLines("first", 22), false, "partition 0:"},
		{"offsets go back", first + transactionLines("last", 9), false, "offset 9 follows 9"},
		{"marker delivered", first + "record 0 10 \n" + last, false, `line "record 0 10 "`},
		{"unknown partition", first + last + "record 3 0 last-3\n", false, "no such partition"},
		{"nothing read", "", false, "partition 0:"},
	} {
		err := judgeTransactions(strings.NewReader(tt.lines), tt.uncommitted)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.name, err, tt.want)
		}
	}
}
