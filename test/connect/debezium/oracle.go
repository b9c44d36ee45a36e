package debezium

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
)

// An Oracle compares the events of a scenario with a recording of Debezium's.
type Oracle struct {
	// Connector is as for [Install]. Plugins are its counterparts.
	Connector string
	Plugins   []connect.Plugin
	Recording string // a file
	// Scenario makes a database, has the worker capture it into topics whose names start with letters and a dot, and changes it.
	Scenario func(*testing.T, *Worker) (database string)
	// Varying matches the paths whose values differ from run to run. Only their types are compared.
	Varying *regexp.Regexp
	// Expected, if not nil, returns those of Debezium's records that Moldau writes too.
	Expected func([]Message) []Message
	// Differences must each occur.
	Differences []Difference
}

// A Difference is one that is on purpose.
type Difference struct {
	// Path is a regular expression for TOPIC#NUMBER/value/payload/after/FIELD and the like.
	Path string
	// Ours is Moldau's value, or a func(theirs any) any that returns it.
	Ours   any
	Reason string
}

func (d Difference) explains(path string, ours, theirs any) bool {
	if !regexp.MustCompile(d.Path).MatchString(path) {
		return false
	}
	if derive, ok := d.Ours.(func(any) any); ok {
		return reflect.DeepEqual(ours, derive(theirs))
	}
	return reflect.DeepEqual(ours, d.Ours)
}

func (o Oracle) run(t *testing.T, broker *embedded.Cluster, w *Worker, complete func(count int) bool) []byte {
	database := o.Scenario(t, w)
	return encode(t, Consume(t, broker, `^[a-z]+\.`, func(all []Message) bool {
		w.ExpectNoFailure()
		return complete(len(all))
	}), database)
}

// Record runs Debezium, and rewrites the recording.
func (o Oracle) Record(t *testing.T) {
	broker := embedded.Start(t)
	last, changed := 0, time.Time{}
	recording := o.run(t, broker, Start(t, broker, o.Connector), func(count int) bool {
		if count > last {
			last, changed = count, time.Now()
		}
		return count > 0 && time.Since(changed) > 20*time.Second
	})
	check(t, os.WriteFile(o.Recording, recording, 0o644))
}

// Compare runs Moldau's connectors.
func (o Oracle) Compare(t *testing.T) {
	recording, err := os.ReadFile(o.Recording)
	check(t, err)
	want, broker := parse(t, recording), embedded.Start(t)
	if o.Expected != nil {
		want = o.Expected(want)
	}
	got := parse(t, o.run(t, broker, StartMoldau(t, broker, o.Plugins...), func(count int) bool { return count >= len(want) }))
	if len(got) != len(want) {
		t.Errorf("got %d records, want %d", len(got), len(want))
	}
	seen := map[int]bool{}
	for i := range want {
		compare(fmt.Sprintf("%s#%d", want[i].Topic, i+1), tree(got[i]), tree(want[i]), func(path string, got, want any) {
			if o.Varying.MatchString(path) && reflect.TypeOf(got) == reflect.TypeOf(want) {
				return
			}
			known := slices.IndexFunc(o.Differences, func(d Difference) bool { return d.explains(path, got, want) })
			if seen[known] = true; known < 0 {
				t.Errorf("%s: got %.200s, Debezium has %.200s", path, fmt.Sprint(got), fmt.Sprint(want))
			}
		})
	}
	for i, d := range o.Differences {
		if !seen[i] {
			t.Errorf("there is no difference at %s (%s)", d.Path, d.Reason)
		}
	}
}

// ReadConfigs reads a JSON file with the settings of connectors by name, and adds to each those that all need.
func ReadConfigs(t *testing.T, file string, common func(name string) map[string]string) (configs map[string]map[string]string) {
	text, err := os.ReadFile(file)
	check(t, err)
	decode(t, text, &configs)
	for name, own := range configs {
		configs[name] = common(name)
		maps.Copy(configs[name], own)
	}
	return configs
}

func tree(m Message) any {
	headers := map[string]any{}
	for key, value := range m.Headers {
		headers[key] = value
	}
	return map[string]any{"topic": m.Topic, "key": m.Key, "value": m.Value, "headers": headers}
}

func compare(path string, got, want any, differ func(path string, got, want any)) {
	if reflect.TypeOf(got) != reflect.TypeOf(want) {
		differ(path, got, want)
		return
	}
	switch want := want.(type) {
	case map[string]any:
		got, keys := got.(map[string]any), maps.Clone(want)
		maps.Copy(keys, got)
		for key := range keys {
			compare(path+"/"+key, got[key], want[key], differ)
		}
	case []any:
		if len(got.([]any)) != len(want) {
			differ(path, got, want)
			return
		}
		for i, element := range want {
			name := fmt.Sprint(path, "/", i)
			if field, ok := element.(map[string]any); ok && strings.Count(path, "/fields") > 1 {
				name = fmt.Sprint(strings.TrimSuffix(path, "fields"), field["field"])
			}
			compare(name, got.([]any)[i], element, differ)
		}
	default:
		if got != want && !sameFloat(got, want) {
			differ(path, got, want)
		}
	}
}

// sameFloat reports whether two numbers are the same double, spelled with other digits.
func sameFloat(got, want any) bool {
	a, ok := got.(json.Number)
	if !ok || !strings.ContainsAny(string(a), ".E") {
		return false
	}
	x, _ := a.Float64()
	y, _ := want.(json.Number).Float64()
	return x == y
}
