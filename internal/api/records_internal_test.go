package api

import (
	"testing"
	"time"
)

// The tests with a cluster are in package api_test, because a broker imports this package.

func (a *API) SetTailLimits(lag, lifetime time.Duration) {
	a.records.tailLagMax, a.records.tailLifetime = lag, lifetime
}

func (a *API) TakeExportSlots() {
	for range exportsMax {
		a.records.exports.taken <- struct{}{}
	}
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
