package oracle

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

// cases has the topologies of one file of recordings, by name.
type cases map[string]func(*streams.Builder)

// line is a record of an input or an output. A null key or value is "-".
type line struct {
	number            int
	topic, key, value string
	time              int64
}

const null = "-"

func (l line) String() string {
	return fmt.Sprintf("%d %s %s %s %d", l.number, l.topic, l.key, l.value, l.time)
}

// recording is what Kafka Streams did with one input, and the same topology in Go.
type recording struct {
	name   string // of the case
	define func(*streams.Builder)
	input  []line
	want   []line
}

// sameAsJava checks that each case gives the recorded output, also if it is restarted after every
// record.
func sameAsJava(t *testing.T, family string, all cases) {
	eachRecording(t, family, all, func(t *testing.T, r recording) {
		r.compare(t, "without restarts", r.replay(t, nil))
		r.compare(t, "with restarts", r.replay(t, tickAndRestart))
	})
}

// tickAndRestart lets the tasks delete their expired state, and opens them anew from the rest.
func tickAndRestart(d *streamstest.Driver) {
	d.Advance(0)
	d.Restart()
}

// eachRecording runs check as a subtest for each case and input in a file of testdata. Java and Go
// must have the same cases.
func eachRecording(t *testing.T, family string, all cases, check func(*testing.T, recording)) {
	inputs, recorded := readSections(t, "inputs"), map[string]bool{}
	for title, want := range readSections(t, family) {
		name, input, _ := strings.Cut(title, " ")
		recorded[name] = true
		t.Run(name+"/"+input, func(t *testing.T) {
			if all[name] == nil || len(inputs[input]) == 0 || len(want) == 0 {
				t.Fatal("the recording lacks a topology in Go, its input, or any output")
			}
			check(t, recording{name, all[name], inputs[input], want})
		})
	}
	for name := range all {
		if !recorded[name] {
			t.Errorf("case %s has no recording; add it to the Java program and run record.sh", name)
		}
	}
}

// replay sends the input through the topology and returns the output. If afterEach is not nil, it
// is called after each record.
func (r recording) replay(t *testing.T, afterEach func(*streamstest.Driver), opts ...streamstest.Option) []line {
	d := streamstest.New(t, r.define, opts...)
	var names []string
	for _, l := range r.want {
		names = append(names, l.topic)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	outputs := map[string]*streamstest.OutputTopic[string, string]{}
	for _, name := range names {
		outputs[name] = streamstest.Output(d, topic(name))
	}

	var got []line
	for i, in := range r.input {
		streamstest.Input(d, topic(in.topic)).SendRecord(in.record())
		if afterEach != nil {
			afterEach(d)
		}
		if i == len(r.input)-1 {
			d.Commit()
		}
		for _, name := range names {
			for _, out := range outputs[name].Read() {
				got = append(got, line{in.number, name, orNull(out.Key, out.NullKey), orNull(out.Value, out.NullValue), out.Time.UnixMilli()})
			}
		}
	}
	return got
}

// compare reports the first line in which got differs from the recording.
func (r recording) compare(t *testing.T, run string, got []line) {
	t.Helper()
	i := 0
	for i < len(got) && i < len(r.want) && got[i] == r.want[i] {
		i++
	}
	if i == len(got) && i == len(r.want) {
		return
	}
	gotNext, wantNext := got[i:min(i+4, len(got))], r.want[i:min(i+4, len(r.want))]
	cause := slices.MinFunc(slices.Concat(gotNext, wantNext), func(a, b line) int { return a.number - b.number })
	t.Errorf("%s, the output differs at input %q:\n Go:   %q\n Java: %q", run, r.input[cause.number], gotNext, wantNext)
}

// finalTable returns the last value of each key of an output, without the deleted keys.
func finalTable(output []line) map[string]string {
	table := map[string]string{}
	for _, l := range output {
		if table[l.key] = l.value; l.value == null {
			delete(table, l.key)
		}
	}
	return table
}

func (l line) record() streams.Record[string, string] {
	return streams.Record[string, string]{
		Key: l.key, Value: l.value, Time: time.UnixMilli(l.time), NullKey: l.key == null, NullValue: l.value == null,
	}
}

func orNull(s string, isNull bool) string {
	if isNull {
		return null
	}
	return s
}

// readSections returns the lines of a file of testdata, by the title above them.
func readSections(t *testing.T, name string) map[string][]line {
	data, err := os.ReadFile(filepath.Join("testdata", name+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	sections, title := map[string][]line{}, ""
	for text := range strings.Lines(string(data)) {
		fields := strings.Fields(text)
		if len(fields) > 0 && fields[0] == "#" {
			title = strings.Join(fields[1:], " ")
			sections[title] = nil
			continue
		}
		if len(fields) != 5 {
			t.Fatalf("%s: line %q does not have 5 fields", name, text)
		}
		number, numberErr := strconv.Atoi(fields[0])
		ms, timeErr := strconv.ParseInt(fields[4], 10, 64)
		if numberErr != nil || timeErr != nil {
			t.Fatalf("%s: line %q does not start and end with a number", name, text)
		}
		sections[title] = append(sections[title], line{number, fields[1], fields[2], fields[3], ms})
	}
	return sections
}
