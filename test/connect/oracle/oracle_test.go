package oracle

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/transforms"
)

var (
	kafkaScript = flag.String("kafka", "", "the path of kafka.sh, to compare with Kafka itself; see run.sh")
	rewrite     = flag.Bool("rewrite", false, "write Kafka's results to testdata")
	liveCases   = flag.Int("cases", 0, "with -kafka, the number of further cases of each kind")
	liveSeed    = flag.Uint64("seed", 2, "the seed of those cases")
)

const (
	recordedCases = 500 // of each kind
	recordedFile  = "testdata/results.txt"
	kafka         = "org.apache.kafka.connect."
)

// A testCase is one call of a plugin: a transform or predicate on record, or else a converter's
// Encode on data, or else its Decode on bytes.
type testCase struct {
	kind   string
	class  string // after the prefix kafka
	config map[string]string
	record *connect.Record
	data   *connect.Data
	bytes  []byte
}

func (c testCase) String() string {
	m := map[string]any{"class": kafka + c.class, "config": c.config}
	switch {
	case c.record != nil && c.record.Origin.Topic != "":
		m["record"] = append(noteRecord(c.record), fmt.Sprint(c.record.Origin.Offset))
	case c.record != nil:
		m["record"] = noteRecord(c.record)
	case c.data != nil:
		m["encode"] = noteData(*c.data)
	case c.bytes != nil:
		m["decode"], m["text"] = hex.EncodeToString(c.bytes), string(c.bytes)
	}
	return marshal(m)
}

var plugins = func() map[string]connect.Plugin {
	byClass := map[string]connect.Plugin{}
	for _, p := range append(converters.Plugins(), transforms.Plugins()...) {
		byClass[p.Class] = p
	}
	return byClass
}()

// open returns a function that makes the case's call on one instance of the plugin.
func (c testCase) open(ctx context.Context) (call func() (any, error), err error) {
	p := plugins[kafka+c.class]
	cfg, err := p.Settings.Parse(c.config)
	switch {
	case err != nil:
		return nil, err
	case p.NewPredicate != nil:
		predicate, err := p.NewPredicate(cfg)
		return func() (any, error) {
			ok, err := predicate.Test(ctx, c.record)
			return fmt.Sprint(ok), err
		}, err
	case p.NewTransform != nil:
		transform, err := p.NewTransform(cfg)
		return func() (any, error) { return apply(ctx, transform, *c.record) }, err
	}
	converter, err := p.NewConverter(cfg, connect.PartValue)
	return func() (any, error) { return c.convert(ctx, converter) }, err
}

func apply(ctx context.Context, transform connect.Transform, r connect.Record) (any, error) {
	if keep, err := transform.Apply(ctx, &r); !keep || err != nil {
		return "dropped", err
	}
	return checked(noteRecord(&r), r.Key, r.Value), nil
}

func (c testCase) convert(ctx context.Context, converter connect.Converter) (any, error) {
	if c.data == nil {
		d, err := converter.Decode(ctx, "t", c.bytes)
		if err != nil {
			return nil, err
		}
		return checked(noteData(d), d), nil
	}
	b, err := converter.Encode(ctx, "t", *c.data)
	if b == nil {
		return nil, err
	}
	return noteValue(b), err
}

// checked returns result, unless a value does not fit its schema. As in Kafka, ExtractField gives a
// null with a required schema for a tombstone, so nulls are let through.
func checked(result any, data ...connect.Data) any {
	for _, d := range data {
		if err := d.Validate(); err != nil && d.Value != nil {
			return "invalid data: " + err.Error()
		}
	}
	return result
}

// run returns Moldau's result, and the error behind it if there is one. It makes the call twice, the
// second time with warm caches, and checks that the input is not modified.
func (c testCase) run(t *testing.T) (result string, err error) {
	input := c.String()
	call, err := c.open(t.Context())
	if err != nil {
		return `"invalid config"`, err
	}
	var results [2]string
	for i := range results {
		var v any
		if v, err = call(); err != nil {
			v = "error"
		}
		results[i] = canonical(v)
	}
	if results[0] != results[1] || c.String() != input {
		t.Errorf("the call is not repeatable:\n case: %s\nafter: %s\nfirst: %s\n then: %s", input, c, results[0], results[1])
	}
	return results[0], err
}

// askKafka returns Kafka's results.
func askKafka(t *testing.T, cases []testCase) (results []string) {
	in, out := filepath.Join(t.TempDir(), "cases"), filepath.Join(t.TempDir(), "results")
	var lines []byte
	for _, c := range cases {
		lines = fmt.Appendln(lines, c)
	}
	check(t, os.WriteFile(in, lines, 0o644))
	if output, err := exec.CommandContext(t.Context(), *kafkaScript, "java", "Oracle", in, out).CombinedOutput(); err != nil {
		t.Fatalf("Oracle.java failed: %v\n%s", err, output)
	}
	text, err := os.ReadFile(out)
	check(t, err)
	for line := range strings.Lines(string(text)) {
		var result any
		check(t, json.Unmarshal([]byte(line), &result))
		results = append(results, canonical(result))
	}
	if len(results) != len(cases) {
		t.Fatalf("Oracle.java gave %d results for %d cases", len(results), len(cases))
	}
	return results
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// digest shortens a result. A failure stays legible, so that testdata shows how many there are.
func digest(result string) string {
	if result == `"error"` || result == `"invalid config"` {
		return strings.Fields(strings.Trim(result, `"`))[0]
	}
	sum := sha256.Sum256([]byte(result))
	return hex.EncodeToString(sum[:4])
}

// recording returns the text of testdata: for each kind, its name, a digest of its cases, and one of
// each result.
func recording(cases []testCase, results []string) string {
	var text strings.Builder
	for start := 0; start < len(cases); start += recordedCases {
		fmt.Fprintf(&text, "%s %s\n", cases[start].kind, digest(fmt.Sprint(cases[start:start+recordedCases])))
		for line := range slices.Chunk(results[start:start+recordedCases], 10) {
			for _, result := range line {
				text.WriteString(" " + digest(result))
			}
			text.WriteString("\n")
		}
	}
	return text.String()
}

// compare reports the first two cases of each kind in which Moldau's result is not Kafka's.
func compare(t *testing.T, cases []testCase, want []string, shorten func(string) string) {
	differing := map[string]int{}
	for i, c := range cases {
		if got, err := c.run(t); shorten(got) != want[i] {
			if differing[c.kind]++; differing[c.kind] <= 2 {
				t.Errorf("%s\n  case: %s\n Kafka: %s\nMoldau: %s (error: %v)", c.kind, c, want[i], got, err)
			}
		}
	}
	if len(differing) > 0 {
		t.Errorf("differing cases: %v", differing)
	}
}

func TestRecordedResults(t *testing.T) {
	cases := generate(1, recordedCases)
	if *kafkaScript != "" {
		live := recording(cases, askKafka(t, cases))
		if *rewrite {
			check(t, os.WriteFile(recordedFile, []byte(live), 0o644))
		} else if text, _ := os.ReadFile(recordedFile); string(text) != live {
			t.Errorf("%s is not what Kafka gives; run `run.sh record`", recordedFile)
		}
	}
	text, err := os.ReadFile(recordedFile)
	check(t, err)
	var want []string
	for words := range slices.Chunk(strings.Fields(string(text)), 2+recordedCases) {
		if ofKind := cases[len(want):][:recordedCases]; words[1] != digest(fmt.Sprint(ofKind)) {
			t.Fatalf("the cases of %s have changed; run `run.sh record`", ofKind[0].kind)
		}
		want = append(want, words[2:]...)
	}
	if len(want) != len(cases) {
		t.Fatalf("there are %d results for %d cases; run `run.sh record`", len(want), len(cases))
	}
	compare(t, cases, want, digest)
	if *kafkaScript != "" {
		t.Run("live", compareLive)
	}
}

func compareLive(t *testing.T) {
	cases := generate(*liveSeed, *liveCases)
	t.Logf("%d cases with SEED=%d", len(cases), *liveSeed)
	compare(t, cases, askKafka(t, cases), func(result string) string { return result })
}

// A generator whose cases nearly all fail would agree with Kafka and show nothing.
func TestCasesCoverEveryPluginAndMostlySucceed(t *testing.T) {
	untested := maps.Clone(plugins)
	maps.DeleteFunc(untested, func(class string, _ connect.Plugin) bool { return !strings.HasPrefix(class, kafka) })
	const count = 100
	failures := map[string]int{}
	for _, c := range generate(1, count) {
		if _, err := c.run(t); err != nil {
			failures[c.kind]++
		} else {
			delete(untested, kafka+c.class)
		}
	}
	for class := range untested {
		t.Errorf("no case of %s succeeds", class)
	}
	for kind, n := range failures {
		if n > count*6/10 {
			t.Errorf("%d of %d cases of %s fail", n, count, kind)
		}
	}
}
