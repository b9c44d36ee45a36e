package api

import (
	"net/http"
	"net/http/httptest"
	"slices"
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
	for range exportsMax {
		a.records.exports.taken <- struct{}{}
	}
}

func TestRequestSlots(t *testing.T) {
	t.Parallel()
	a := New(Config{})
	defer a.Close()
	status := func(caller *Caller, bodyBytes int64) int {
		r := httptest.NewRequestWithContext(WithCaller(t.Context(), caller), http.MethodPost, "/none", nil)
		r.ContentLength = bodyBytes
		w := httptest.NewRecorder()
		a.ServeHTTP(w, r)
		return w.Code
	}
	for range largeBodiesMax {
		a.largeBodies.taken <- struct{}{}
	}
	user := new(Caller)
	got := []int{status(user, smallBodyBytes), status(user, smallBodyBytes+1), status(user, -1), len(a.requests.taken)}
	for range requestsMax {
		a.requests.taken <- struct{}{}
	}
	if got, want := append(got, status(user, 0), status(nil, 0)), []int{404, 429, 429, 0, 429, 404}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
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
