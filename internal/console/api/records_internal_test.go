package api

import (
	"context"
	"testing"
	"time"
)

// The tests with a cluster are in package api_test, because a broker imports this package.

func (a *API) SetTailLimits(lag, lifetime time.Duration) {
	a.records.tailLagMax, a.records.tailLifetime = lag, lifetime
}

// LiftScanBudgets keeps a loaded machine from ending a page early.
func (a *API) LiftScanBudgets() { a.records.scanBudget, a.records.tailBudget = time.Hour, time.Hour }

func (a *API) TakeExportSlots() {
	_, _ = a.records.exports.Take(context.Background(), exportsMax) // they are all free
}

func TestCSVField(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "-5": "-5", "-": `"'-"`, "-5+1": `"'-5+1"`, "@x": `"'@x"`, " =x": `" '=x"`, "\t=x": "\"\t'=x\"", "＝x": `"'＝x"`,
		"a;=x": `"a;'=x"`, `a;"=x`: `"a;""'=x"`, "a\n+x": "\"a\n'+x\"", "a-b=c": `"a-b=c"`,
	} {
		if got := csvField(text); got != want {
			t.Errorf("%q is written as %s, want %s", text, got, want)
		}
	}
}
