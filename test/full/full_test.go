//go:build unix

package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEverySuiteIsListed(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := listParts(string(makefile), partList); err != nil {
		t.Fatal(err)
	}
}

func TestListAndSelect(t *testing.T) {
	const makefile = "build:" + suitesHeading + "all: a-1 a-2\na-1:\na-2:\n"
	for list, want := range map[string]string{
		"lane a-*":     "add the target all",
		"lane a* gone": `no target matches "gone"`,
		"quick a*":     "unknown kind",
	} {
		if _, err := listParts(makefile, list); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", list, err, want)
		}
	}
	want := []part{{target: "a-1", kind: inLane}, {target: "a-2", kind: alone}}
	if got, err := listParts(makefile, "except all # why\nalone a-2\nlane a*"); !slices.Equal(got, want) {
		t.Errorf("listed %v, %v", got, err)
	}
	if got, err := selectParts(want, "a-*", "a-1"); !slices.Equal(got, want[1:]) {
		t.Errorf("selected %v, %v", got, err)
	}
}

func TestFits(t *testing.T) {
	for k, beside := range map[kind][]kind{inLane: {inLane, fixedPorts}, fixedPorts: {inLane}, alone: nil} {
		for _, other := range []kind{inLane, fixedPorts, alone} {
			if got := fits(part{kind: k}, []*part{nil, {kind: other}}); got != slices.Contains(beside, other) {
				t.Errorf("%s beside %s: %v", k, other, got)
			}
		}
	}
}

func TestVariables(t *testing.T) {
	got := variablesOf(`s --jobserver-auth=3,4 -- N=5 FULL=-keep\ -only=a CLIENTS=a\ b`)
	if got != `CLIENTS=a\ b N=5` {
		t.Error(got)
	}
}

func scripted(t *testing.T, script string) *runner {
	r := &runner{command: []string{"sh", "-c", script}, dir: t.TempDir(), lanes: 2, firstPort: 1000, timeout: time.Hour}
	r.currentBasis = func() (basis, error) { return r.basis, nil }
	return r
}

func TestGoesOnAndResumes(t *testing.T) {
	r := scripted(t, `echo $PORT; [ $0 != bad ]`)
	bad, good, last := part{target: "bad", kind: inLane}, part{target: "good", kind: inLane}, part{target: "last", kind: alone}
	parts := []part{bad, good, last}
	if err := r.run(t.Context(), parts); err != nil {
		t.Fatal(err)
	}
	if log, err := os.ReadFile(r.file(good, ".log")); string(log) != "1200\n" {
		t.Errorf("the second lane's log is %q, %v", log, err)
	}
	if r.summarize(io.Discard, parts) == nil {
		t.Error("the summary hides a failure")
	}
	wantPending := func(want ...part) {
		t.Helper()
		if got, err := r.pending(parts); !slices.Equal(got, want) {
			t.Errorf("pending: %v, %v; want %v", got, err, want)
		}
	}
	wantPending(bad)
	r.basis.Commit = "next"
	wantPending(good, last, bad)
	r.keep = true
	wantPending(bad)
}

func TestTimeout(t *testing.T) {
	r := scripted(t, "exec sleep 3600")
	r.timeout = 50 * time.Millisecond
	p := part{target: "slow", kind: inLane}
	if err := r.run(t.Context(), []part{p}); err != nil {
		t.Fatal(err)
	}
	if res, err := r.load(p); res.Outcome != timedOut {
		t.Errorf("got %v, %v", res, err)
	}
}
