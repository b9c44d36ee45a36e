//go:build unix

package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFits(t *testing.T) {
	for k, beside := range map[kind][]kind{inLane: {inLane, fixedPorts}, fixedPorts: {inLane}, alone: nil} {
		for _, other := range []kind{inLane, fixedPorts, alone} {
			if got := fits(suite{kind: k}, []*suite{nil, {kind: other}}); got != slices.Contains(beside, other) {
				t.Errorf("%s beside %s: %v", k, other, got)
			}
		}
	}
}

func newRunner(t *testing.T, out io.Writer) *runner {
	t.Setenv("SEED", "")
	r := &runner{out: out, dir: t.TempDir(), lanes: 1, firstPort: 1000, timeout: time.Hour}
	r.currentBasis = func() (basis, error) { return r.basis, nil }
	return r
}

func row(name, command string) suite {
	return suite{name: name, stage: stageCI, kind: inLane, command: command}
}

func runAndSummarize(t *testing.T, r *runner, suites ...suite) error {
	t.Helper()
	if err := r.run(t.Context(), suites); err != nil {
		t.Fatal(err)
	}
	return r.summarize(suites)
}

func TestRealRunGoesOnAndResumes(t *testing.T) {
	r := newRunner(t, io.Discard)
	r.lanes = 2
	r.resume = true
	suites := []suite{row("bad", "false"), row("good", "echo $PORT"), row("last", "true")}
	if err := runAndSummarize(t, r, suites...); !errors.Is(err, errFailed) {
		t.Errorf("the summary hides a failure: %v", err)
	}
	if log, err := os.ReadFile(r.file(suites[1], ".log")); string(log) != "1200\n" {
		t.Errorf("the second lane's log is %q, %v", log, err)
	}
	wantQueue := func(want string) {
		t.Helper()
		if got, err := r.queue(suites); names(got) != want {
			t.Errorf("the queue is %q, %v; want %q", names(got), err, want)
		}
	}
	wantQueue("bad")
	r.basis.Commit = "next"
	wantQueue("good last bad")
	r.keep = true
	wantQueue("bad")
	r.resume = false
	wantQueue("bad good last")
}

func TestRealFailuresNameTheirCommands(t *testing.T) {
	var out strings.Builder
	r := newRunner(t, &out)
	r.basis.Variables = `CLIENTS=a\ b`
	seeded := row("seeded", "echo seed $SEED; false")
	seeded.seed = "7"
	err := runAndSummarize(t, r, seeded, row("good", "true"), row("precise", "echo 'repeat:' make test TEST=TestA; false"))
	const end = "\nrepeat: make suite NAME=seeded CLIENTS=a\\ b SEED=7\nrepeat: make test TEST=TestA\n1 passed, 2 failed\n"
	if !errors.Is(err, errFailed) || !strings.HasSuffix(out.String(), end) || !strings.Contains(out.String(), "\nseed 7\n") {
		t.Errorf("%v, after:\n%s", err, &out)
	}
}

func TestRealBudgetLeavesOutOnlyTheStageCheck(t *testing.T) {
	var out strings.Builder
	r := newRunner(t, &out)
	r.budget = time.Nanosecond
	late := row("late", "false")
	late.stage = stageCheck
	err := runAndSummarize(t, r, row("first", "true"), row("second", "true"), late)
	if !errors.Is(err, errIncomplete) || !strings.HasSuffix(out.String(), "\n2 passed, 0 failed, 1 skipped\n") {
		t.Errorf("%v, after:\n%s", err, &out)
	}
}

func TestRealSuiteWithoutTestsFails(t *testing.T) {
	const empty = `printf 'ok  \tm/a\t0.1s [no tests to run]\n'`
	r := newRunner(t, io.Discard)
	if err := runAndSummarize(t, r, row("none", empty)); !errors.Is(err, errFailed) {
		t.Errorf("without a test: %v", err)
	}
	if err := runAndSummarize(t, r, row("some", empty+`; printf 'ok  \tm/b\t0.1s\n'`)); err != nil {
		t.Errorf("with the tests of one package: %v", err)
	}
}

func TestRealTimeout(t *testing.T) {
	r := newRunner(t, io.Discard)
	r.timeout = 50 * time.Millisecond
	slow := row("slow", "exec sleep 3600")
	if err := runAndSummarize(t, r, slow); !errors.Is(err, errFailed) {
		t.Errorf("the summary hides a timeout: %v", err)
	}
	if res, err := r.load(slow); res.Outcome != timedOut {
		t.Errorf("got %v, %v", res, err)
	}
}

func TestRealFailedGoTestsNameTheirCommands(t *testing.T) {
	const output = `ok  	m/good	0.1s
--- FAIL: TestSeeds (1.00s)
    a_test.go:1: seed 7: lost write
        repeat with FIRST=7 SEEDS=1
--- FAIL: TestRapid (0.01s)
    --- FAIL: TestRapid/part (0.01s)
        To reproduce, specify -run="TestRapid" -rapid.failfile="f" (or -rapid.seed=42)
--- FAIL: TestPlain (0.00s)
FAIL
FAIL	m/sim/a	1.1s
FAIL	m/broken [build failed]
panic: test timed out after 30m0s
	running tests:
		TestSlow (29m1s)
		TestSlow/part (29m1s)
FAIL	m/slow	1800.1s
panic: TestStuck/part: virtual time has stopped
FAIL	m/stuck	30.1s
FAIL
`
	const want = `repeat: make test COUNT=1 PKG=sim/a TEST=TestSeeds RACE=1 FIRST=7 SEEDS=1
repeat: make test COUNT=1 PKG=sim/a TEST=TestRapid RACE=1 RAPID_SEED=42
repeat: make test COUNT=1 PKG=sim/a TEST=TestPlain RACE=1
repeat: make test COUNT=1 PKG=broken RACE=1
repeat: make test COUNT=1 PKG=slow TEST=TestSlow RACE=1
repeat: make test COUNT=1 PKG=stuck TEST=TestStuck RACE=1
`
	program, err := os.ReadFile("repeat.awk") // in this process, so that Go's test cache sees the file
	if err != nil {
		t.Fatal(err)
	}
	awk := exec.Command("awk", "-v", "module=m/", "-v", "runs=1", string(program))
	awk.Env = []string{"given= RACE=1"}
	awk.Stdin = strings.NewReader(output)
	if got, err := awk.CombinedOutput(); string(got) != want {
		t.Errorf("%v:\n%s", err, got)
	}
}
