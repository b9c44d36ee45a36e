package connect_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// literal matches the paths whose values clients act on, which are compared in every response.
	literal = regexp.MustCompile(`\.(error_code|error_count|state|status|level|id|task)$|^\$(\[\]|\.\w+\.(info|status))?\.type$`)
	// generalizations remove from a fact what depends on the settings that a plugin has, or on the
	// loggers that a worker has, by the path of the request.
	generalizations = []struct {
		request, fact *regexp.Regexp
		with          string
	}{
		{regexp.MustCompile(`^/connector-plugins/`), regexp.MustCompile(`\.(group|default_value) (string|null)$`), ".$1 string or null"},
		{regexp.MustCompile(`^/connector-plugins/`), regexp.MustCompile(`\.type string \w+$`), ".type string"},
		{regexp.MustCompile(`^/admin/loggers$`), regexp.MustCompile(`^\$\.\S+?(\.level|\.last_modified)? `), "$$.*$1 "},
	}
)

// reduce returns the facts about a response that are compared, a line each: the status, headers,
// and the JSON type at each path of the body. The elements of an array share one path.
func reduce(resp *http.Response, body string, exact bool) []string {
	facts := []string{fmt.Sprint("status ", resp.StatusCode)}
	if location, err := url.Parse(resp.Header.Get("Location")); err == nil && location.Path != "" {
		facts = append(facts, "location "+location.EscapedPath())
	}
	if body == "" {
		return facts
	}
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	var value any
	if json.Unmarshal([]byte(body), &value) != nil {
		return append(facts, "content "+cmp.Or(media, "untyped"), "not JSON")
	}
	shape := shapeOf("$", value, exact)
	for _, g := range generalizations {
		for i := 0; i < len(shape) && g.request.MatchString(resp.Request.URL.Path); i++ {
			shape[i] = g.fact.ReplaceAllString(shape[i], g.with)
		}
	}
	slices.Sort(shape)
	return slices.Concat(facts, []string{"content " + cmp.Or(media, "untyped")}, slices.Compact(shape))
}

func shapeOf(path string, value any, exact bool) (facts []string) {
	kind := "null"
	switch v := value.(type) {
	case map[string]any:
		for key, field := range v {
			facts = append(facts, shapeOf(path+"."+key, field, exact)...)
		}
		return append(facts, path+" object")
	case []any:
		for _, element := range v {
			facts = append(facts, shapeOf(path+"[]", element, exact)...)
		}
		return append(facts, path+" array")
	case string:
		kind = "string"
	case float64:
		kind = "number"
	case bool:
		kind = "boolean"
	}
	if (exact || literal.MatchString(path)) && value != nil {
		return []string{fmt.Sprintf("%s %s %v", path, kind, value)}
	}
	return []string{path + " " + kind}
}

// diff returns the facts that only Kafka's response has after "-", and those of only ours after "+".
func diff(kafka, ours []string) (lines []string) {
	for _, fact := range kafka {
		if !slices.Contains(ours, fact) {
			lines = append(lines, "-"+fact)
		}
	}
	for _, fact := range ours {
		if !slices.Contains(kafka, fact) {
			lines = append(lines, "+"+fact)
		}
	}
	return lines
}

func TestContractDiffSeesEachKindOfChange(t *testing.T) {
	facts := func(status int, body string) []string {
		return reduce(&http.Response{StatusCode: status, Request: &http.Request{URL: new(url.URL)}}, body, false)
	}
	kafka := facts(200, `{"name": "a", "tasks": [{"state": "RUNNING"}]}`)
	for body, want := range map[string]string{
		`{"tasks": [{"state": "RUNNING"}, {"state": "RUNNING"}], "name": "b"}`: "",
		`{"name": 1, "tasks": [{"state": "RUNNING"}]}`:                         "-$.name string, +$.name number",
		`{"tasks": [{"state": "RUNNING", "more": null}]}`:                      "-$.name string, +$.tasks[].more null",
		`{"name": "a", "tasks": [{"state": "FAILED"}]}`:                        "-$.tasks[].state string RUNNING, +$.tasks[].state string FAILED",
	} {
		if got := strings.Join(diff(kafka, facts(200, body)), ", "); got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
	if got := diff(facts(202, ""), facts(204, "")); !slices.Equal(got, []string{"-status 202", "+status 204"}) {
		t.Errorf("another status: got %q", got)
	}
}
