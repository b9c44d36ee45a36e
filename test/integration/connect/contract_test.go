package connect_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/moldau/moldau/test/harness/virtual"
)

// A scenario is a series of calls to one worker.
type scenario struct {
	name     string
	settings map[string]string
	calls    []call
	commands bool // the moldau connect commands run after the calls
}

var scenarios = []scenario{
	{"default", nil, slices.Concat(serverCalls, createCalls, readCalls, changeCalls, offsetCalls, missingCalls, pluginCalls, loggerCalls), true},
	{"untracked", map[string]string{"topic.tracking.enable": "false"}, untrackedCalls, false},
}

// run returns the facts about each response, by the name of the call.
func (s scenario) run(t *testing.T, start starter) map[string][]string {
	w := newTarget(t, start, s.settings)
	responses := map[string][]string{}
	for _, c := range s.calls {
		if responses[c.name] != nil {
			t.Fatalf("two calls are named %q", c.name)
		}
		responses[c.name] = w.do(t, c)
	}
	if s.commands {
		virtual.Step(t, "commands", w.runCommands)
	}
	return responses
}

func (s scenario) file() string { return filepath.Join("testdata", "contract", s.name+".txtar") }

func (s scenario) record(t *testing.T, responses map[string][]string) {
	archive := &txtar.Archive{Comment: []byte("The responses of Apache Kafka 4.3.1's worker, written by TestContract with -kafka and -rewrite.\n")}
	for _, c := range s.calls {
		archive.Files = append(archive.Files, txtar.File{Name: c.name, Data: []byte(strings.Join(responses[c.name], "\n"))})
	}
	if err := os.WriteFile(s.file(), txtar.Format(archive), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (s scenario) recorded(t *testing.T) map[string][]string {
	archive, err := txtar.ParseFile(s.file())
	if err != nil {
		t.Fatal(err)
	}
	responses := map[string][]string{}
	for _, f := range archive.Files {
		responses[f.Name] = strings.Split(strings.TrimSuffix(string(f.Data), "\n"), "\n")
	}
	return responses
}

func TestContract(t *testing.T) {
	t.Parallel()
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			if *kafkaScript != "" {
				t.Run("kafka", s.checkRecording)
			}
			t.Run("moldau", func(t *testing.T) { virtual.Test(t, s.checkMoldau) })
		})
	}
}

func (s scenario) checkRecording(t *testing.T) {
	live := s.run(t, startKafka)
	if *rewrite {
		s.record(t, live)
	}
	recorded := s.recorded(t)
	for _, name := range slices.Sorted(maps.Keys(live)) {
		if lines := diff(recorded[name], live[name]); len(lines) > 0 {
			t.Errorf("%s: Kafka's response (+) is not the recorded one (-):\n%s", name, strings.Join(lines, "\n"))
		}
	}
}

func (s scenario) checkMoldau(t *testing.T) {
	kafka, ours := s.recorded(t), s.run(t, startMoldau)
	for _, c := range s.calls {
		if lines := unexplained(t, c.name, diff(kafka[c.name], ours[c.name])); len(lines) > 0 {
			t.Errorf("%s (%s): Moldau's response (+) differs from Kafka's (-):\n%s", c.name, c.request, strings.Join(lines, "\n"))
		}
	}
}
