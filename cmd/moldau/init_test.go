package main

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Every command pays for the initialization of all packages, and so does every program that imports
// a public one. The limits are on allocated bytes because those, unlike time, do not depend on the
// machine's load.
const (
	maxInitBytesPerPackage = 320 << 10 // for this module's packages
	maxInitBytes           = 10 << 20  // for all packages together
)

var initTraceLine = regexp.MustCompile(`(?m)^init (\S+) @.* (\d+) bytes, \d+ allocs$`)

func TestRealInitAllocatesLittle(t *testing.T) {
	cmd := exec.Command("moldau", "version") // TestMain has put this binary on the PATH under that name
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, trace)
	}
	total, ours := 0, 0
	for _, line := range initTraceLine.FindAllStringSubmatch(string(trace), -1) {
		name := line[1]
		allocated, _ := strconv.Atoi(line[2]) // the pattern admits only digits
		total += allocated
		if !strings.HasPrefix(name, "github.com/moldau/moldau/") {
			continue
		}
		ours++
		if allocated > maxInitBytesPerPackage {
			t.Errorf("%s allocates %d bytes in init, more than %d; use sync.OnceValue for regular expressions and tables",
				name, allocated, maxInitBytesPerPackage)
		}
	}
	t.Logf("all packages allocate %d bytes in init", total)
	if ours == 0 {
		t.Fatalf("the trace names none of this module's packages:\n%s", trace)
	}
	if total > maxInitBytes {
		t.Errorf("all packages allocate %d bytes in init, more than %d:\n%s", total, maxInitBytes, trace)
	}
}
