package verify

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/synctest"
)

// summary returns a report in one line.
func summary(r TableReport) string {
	var parts []string
	for _, row := range r.Rows {
		parts = append(parts, fmt.Sprintf("%s %s", row.Finding, strings.Join(slices.Concat(row.Key, row.Columns), " ")))
	}
	slices.Sort(parts)
	if r.Unlisted {
		parts = append(parts, "unlisted")
	}
	return strings.Join(slices.Concat([]string{string(r.Result)}, parts, r.NotCompared), "; ")
}

func filledWorld(rows int) *world {
	w := newWorld()
	for i := range rows {
		w.write(strconv.Itoa(i), "x", "")
	}
	w.settle()
	return w
}

// flap makes a row exist in the copy whenever that is read, and never in the source.
func (w *world) flap(copy bool) {
	if copy {
		w.write("flap", "x", "y")
		w.settle()
	}
	w.write("flap")
}

func TestVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(w *world)
		want    string
	}{
		"equal":                    {func(*world) {}, "equal"},
		"a copy that is behind":    {func(w *world) { w.write("1", "new", ""); w.write("2"); w.write("new", "", "") }, "equal"},
		"NULL is not empty":        {func(w *world) { w.copy["1"] = []string{"1", "x", "NULL"} }, "different; changed 1 b"},
		"values swap columns":      {func(w *world) { w.copy["1"] = []string{"1", "", "x"} }, "different; changed 1 a b"},
		"a key of another type":    {func(w *world) { w.copy["bad"] = []string{"bad", "", ""}; delete(w.copy, "3") }, "different; extra bad; missing 3"},
		"a NULL key":               {func(w *world) { w.copy["NULL"] = []string{"NULL", "", ""} }, "different; unlisted"},
		"a row comes and goes":     {func(w *world) { w.beforeRead = w.flap }, "incomplete; undecided flap"},
		"a row never rests":        {func(w *world) { w.beforeRead = w.churn }, "incomplete; undecided 1"},
		"the sink withholds a row": {func(w *world) { delete(w.copy, "1"); w.withheld = []map[string]string{{"id": "1"}} }, "incomplete; undecided 1"},
		"no key, behind":           {func(w *world) { w.key = nil; w.write("1") }, "equal"},
		"no key, different":        {func(w *world) { w.key = nil; delete(w.copy, "1") }, "different; unlisted"},
		"no key, busy":             {func(w *world) { w.key, w.beforeRead = nil, w.flap }, "incomplete; its rows have no key"},
		"a paused sink":            {func(w *world) { w.paused = true; w.write("1") }, "incomplete; the copy cannot catch up: the sink is paused"},
		"a missing column":         {func(w *world) { w.copyType = map[string]*Type{"b": nil} }, "incomplete; column b: the copy has no such column"},
		"a column of a new type":   {func(w *world) { w.copyType = map[string]*Type{"a": {Name: "date", Kind: Date}} }, "incomplete; column a: its type text"},
		"two tables in one copy":   {func(w *world) { w.tables = []string{"t", "u"} }, "incomplete; tables t and u are both written to copy"},
		"a table that has left":    {func(w *world) { w.former = []FormerTable{{Name: "u"}} }, "incomplete; the table is not captured any more"},
		"a difference and a skip":  {func(w *world) { w.copyType = map[string]*Type{"b": nil}; delete(w.copy, "1") }, "different; missing 1; column b"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := filledWorld(10)
				c.prepare(w)
				report := w.verify(t, passBytesMax)
				if got := summary(report); got != c.want && (report.NotCompared == nil || !strings.HasPrefix(got, c.want)) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

// churn gives a row a new value before each read, which reaches the copy before that is read.
func (w *world) churn(copy bool) {
	w.write("1", strconv.Itoa(len(w.changes)), "")
	if copy {
		w.settle()
	}
}

func TestDifferencesAreFoundUnderLoad(t *testing.T) {
	for _, passBytes := range []int64{passBytesMax, 2000} {
		synctest.Test(t, func(t *testing.T) {
			w := filledWorld(2000)
			w.copy["0"] = []string{"0", "y", ""}
			w.copy["gone"] = []string{"gone", "", ""}
			delete(w.copy, "1")
			random := rand.New(rand.NewPCG(1, 2))
			w.beforeRead = func(bool) {
				for range 100 {
					id := strconv.Itoa(2 + random.IntN(2000))
					w.write(id, [][]string{nil, {"x", ""}, {"y", ""}}[random.IntN(3)]...)
				}
				w.captured = max(w.captured, len(w.changes)-random.IntN(200))
			}
			report := w.verify(t, passBytes)
			report.Rows = slices.DeleteFunc(report.Rows, func(r Row) bool { return r.Finding == Undecided })
			if got, want := summary(report), "different; changed 0 a; extra gone; missing 1"; got != want {
				t.Errorf("with passes of %d bytes: got %q, want %q", passBytes, got, want)
			}
		})
	}
}

func TestReportIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := filledWorld(tableRowsMax + 1)
		clear(w.copy)
		if r := w.verify(t, passBytesMax); r.Result != Different || len(r.Rows) != tableRowsMax || !r.Unlisted {
			t.Errorf("got %s with %d rows, unlisted: %v", r.Result, len(r.Rows), r.Unlisted)
		}
	})
}
