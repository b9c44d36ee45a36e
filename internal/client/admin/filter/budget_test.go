package filter

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func compileBounded(t *testing.T, source string) *Filter {
	t.Helper()
	f, err := CompileBounded(source)
	if err != nil {
		t.Fatalf("%.100s: %v", source, err)
	}
	return f
}

func TestBoundedMatchesAlike(t *testing.T) {
	for _, source := range []string{
		`value.amount + 1 > 121 && offset + 1 == 41`, `key + "-" + headers.region == "k-eu"`, `upper(value.user.name) matches "^ZO\\pL{1,3}$"`,
		`key not matches "x"`, `!(value.missing matches "x")`, `json(value.inner).x == 5`, `split(topic, "d")[0] == "or"`, `"sku" in keys(value.items[0])`,
		`any(value.items, lower(.sku) + string(.n) == "cup1")`, `timestamp + duration("1h") > date("2023-01-01")`,
		`timestamp.Add(duration("1h")).Format("2" + "006") == "2023"`, `string(nil) != ""`,
	} {
		for _, f := range []*Filter{compile(t, source), compileBounded(t, source)} {
			if ok, err := f.Match(record("k", order)); !ok || err != nil {
				t.Errorf("%s, budget %d: %v, %v", source, f.budget, ok, err)
			}
		}
	}
}

func TestBoundedStopsCostlyExpressions(t *testing.T) {
	large := record(strings.Repeat("k", 1<<10), `{"list": [`+strings.Repeat(" ", 1<<10)+`0], "text": "\n`+strings.Repeat("x", 1<<10)+`"}`)
	list := func(element string) string { return "[" + strings.Repeat(element+",", 70) + "0]" }
	for _, source := range []string{
		list("lower(key)"),
		list("value.list"),
		list("value.text"),
		list("json(value)"),
		list(`split(key, ",")`),
		list("timestamp.Format(key)"),
		`key matches "a{300}"`,
	} {
		f := compileBounded(t, "type("+source+`) != ""`)
		f.budget >>= 10 // the record stands for one of some MiB
		if _, err := f.Match(large); err == nil || !strings.Contains(err.Error(), "too much memory") {
			t.Errorf("%.60s: %v", source, err)
		}
		if _, err := f.Match(record("k", "{}")); err != nil {
			t.Errorf("%.60s fails for the next record: %v", source, err)
		}
	}
}

func TestBoundedCompileErrors(t *testing.T) {
	for source, want := range map[string]string{
		`key matches "` + strings.Repeat("a{1000}", 11) + `"`: "shorten them",
		strings.Repeat("(", 1<<20):                            "longer than",
		`topic + 1 == 2`:                                      "mismatched types",
		`$spend(key, 0) == ""`:                                "unknown name",
	} {
		if _, err := CompileBounded(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %q", source, err, want)
		}
	}
}

func TestEveryFunctionAndOperatorIsMetered(t *testing.T) {
	large := record(strings.Repeat("k", 8<<10), `{"n": 1, "list": [`+strings.Repeat("1,", 4<<10)+`1]}`)
	operations := []string{`key contains "x"`, `key == value`, `key < value`, `key startsWith value`, `2 in value.list`, `value.n`, `trim(key, value)`}
	for _, name := range builtins {
		if arguments := map[string]string{"trimPrefix": `key, "x"`, "trimSuffix": `key, "x"`, "split": `key, "x"`, "indexOf": `key, "x"`,
			"hasPrefix": `key, "x"`, "hasSuffix": `key, "x"`, "get": "key, 0"}[name]; arguments != "" {
			operations = append(operations, name+"("+arguments+")")
		} else if !strings.Contains("all any none one count filter find sum now", name) { // $step bounds the loops
			operations = append(operations, name+"(key)")
		}
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for _, operation := range operations {
		if _, err := compileBounded(t, "["+operation+"] != nil").MatchContext(gone, large); !errors.Is(err, context.Canceled) {
			t.Errorf("%s goes on after its caller has gone: %v", operation, err)
		}
	}
	f := compileBounded(t, `key contains "x" || key contains "y"`)
	f.loopTime = 0
	if _, err := f.Match(large); err == nil || !strings.Contains(err.Error(), "too much memory or time") {
		t.Errorf("out of time: %v", err)
	}
}

// With the language's own trim this takes hours.
func TestTrimIsLinear(t *testing.T) {
	r := record(strings.Repeat("x", 1<<20)+"é", strings.Repeat("é", 4<<20)+"aéa"+"xé")
	if ok, err := compile(t, `trim(value, key) == "aéa" && trim(" a ") == "a" && trim("xax", "x") == "a"`).Match(r); !ok || err != nil {
		t.Errorf("%v, %v", ok, err)
	}
}
