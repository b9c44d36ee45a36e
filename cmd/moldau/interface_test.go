package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The files interface*_test.go are copied into the source of a release to record it (see
// test/e2e/upgrade), so they may use only what every release has, unless its row there leaves them
// out. The Go API is compared in test/e2e/upgrade, because that needs the source of the release.

var recordInterface = flag.String("record-interface", "", "write the interface of this source tree to the given file")

// facts is an interface: subjects, such as "flag moldau put --key", with their properties, such as
// "type=string". A later release may add subjects and properties, but must keep the released ones.
type facts map[string][]string

func (f facts) add(subject string, properties ...string) {
	all := slices.Concat(f[subject], properties)
	slices.Sort(all)
	f[subject] = slices.Compact(all)
}

// String returns one line per subject, with its properties after tabs.
func (f facts) String() string {
	var text strings.Builder
	for _, subject := range slices.Sorted(maps.Keys(f)) {
		fmt.Fprintln(&text, strings.Join(append([]string{subject}, f[subject]...), "\t"))
	}
	return text.String()
}

func readFacts(t *testing.T, files ...string) facts {
	t.Helper()
	f := facts{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if fields := strings.Split(strings.TrimRight(line, "\r\n"), "\t"); fields[0] != "" && line[0] != '#' {
				f.add(fields[0], fields[1:]...)
			}
		}
	}
	return f
}

// broken lists the released facts that no longer hold, except for the corrected properties.
func broken(released, current, corrected facts) []string {
	var list []string
	for _, subject := range slices.Sorted(maps.Keys(released)) {
		now, exists := current[subject]
		if !exists {
			list = append(list, subject+": was released and is gone")
			continue
		}
		lost := slices.DeleteFunc(slices.Clone(released[subject]), func(p string) bool {
			return slices.Contains(now, p) || slices.Contains(corrected[subject], p)
		})
		if len(lost) > 0 {
			list = append(list, fmt.Sprintf("%s: was released with %q and now has %q", subject, lost, now))
		}
	}
	return list
}

// describeInterface collects the facts of this source tree.
func describeInterface(t *testing.T, released facts) facts {
	f := facts{}
	describeCommand(t, f, nil)
	describeSettings(t, f, released)
	describeInvocations(t, f)
	describeJSONTags(t, f)
	describeHTTPAPI(t, f)
	describeServices(t, f)
	describeStorageAndLinks(t, f)
	describeNodeMetrics(t, f)
	describeWorkerMetrics(t, f)
	describeConnectorMetrics(t, f)
	return f
}

func TestRealReleasedInterface(t *testing.T) {
	if *recordInterface != "" {
		if err := os.WriteFile(*recordInterface, []byte(describeInterface(t, nil).String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	files, err := filepath.Glob("testdata/interface/v*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("testdata/interface has no recorded release: %v", err)
	}
	released := readFacts(t, files...)
	for _, what := range broken(released, describeInterface(t, released), readFacts(t, "testdata/interface/corrections.txt")) {
		t.Error(what)
	}
}

func TestOnlyAdditionsKeepAnInterface(t *testing.T) {
	released := facts{"flag": {"default=1", "type=int"}}
	for _, tt := range []struct {
		name               string
		current, corrected facts
		want               int
	}{
		{"additions", facts{"flag": {"default=1", "shorthand=f", "type=int"}, "other": nil}, nil, 0},
		{"a removal", facts{}, nil, 1},
		{"a change", facts{"flag": {"default=2", "type=int"}}, nil, 1},
		{"a correction", facts{"flag": {"default=2", "type=int"}}, facts{"flag": {"default=1"}}, 0},
		{"a change beside a correction", facts{"flag": {"default=2", "type=string"}}, facts{"flag": {"default=1"}}, 1},
	} {
		if got := broken(released, tt.current, tt.corrected); len(got) != tt.want {
			t.Errorf("%s: %q, want %d findings", tt.name, got, tt.want)
		}
	}
}
