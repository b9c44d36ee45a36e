package connect_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A difference is one that docs/reference/connect-differences.md explains.
type difference struct {
	row   string   // the first cell of its row there
	calls []string // each must show it; none for a difference that any call can show
	lines string   // a regular expression for the whole lines of a diff that it accounts for
}

var differences = []difference{
	{"Task status", nil, `\+\$.*\.(progress[ .]|warnings[ \[]).*`},
	{"Malformed request", []string{
		"create without config", "create with unknown state", "create with unknown field", "create with list value", "create with broken JSON",
		"create with array", "create without body", "replace with wrapped config", "alter source to invalid", "alter source to nested",
		"validate without class", "validate unknown class",
	}, `-(status|\$.error_code number) 500|\+(status|\$.error_code number) 400`},
	{"Offset change without the field `offset`", []string{"alter without offset"}, `-status 200|\+(status|\$.error_code number) 400`},
	{"Unknown route, method or media type", []string{"unknown route", "unknown method", "tasks-config", "pause by post", "create as form"},
		`-content untyped|\+content application/json`},
	{"Name with `/` or `%` in a path", []string{"missing name with slash"},
		`-(status 400|content text/html|not JSON)|\+(status 404|content application/json|\$ object|\$.error_code number 404|\$.message string)`},
	{"Connector created as `PAUSED`", []string{"created paused"}, `\+\$.tasks\[\].*`},
	{"Task config", []string{"tasks"}, `-\$\[\].config.task.class string`},
	{"Offset of the file source", []string{"source offsets"}, `\+\$.offsets\[\].offset.fingerprint string`},
}

// unexplained returns the lines of a call's diff that no difference accounts for.
func unexplained(t *testing.T, name string, lines []string) []string {
	for _, d := range differences {
		expected := slices.Contains(d.calls, name)
		if !expected && d.calls != nil {
			continue
		}
		before := len(lines)
		if lines = slices.DeleteFunc(lines, regexp.MustCompile(`^(?:`+d.lines+`)$`).MatchString); expected && len(lines) == before {
			t.Errorf("%s no longer shows the difference %q; remove it here and in the docs", name, d.row)
		}
	}
	return lines
}

func TestContractDifferencesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/connect-differences.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## REST API\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, d := range differences {
		if !strings.Contains(section, "\n| "+d.row+" |") {
			t.Errorf("the section REST API has no row %q", d.row)
		}
	}
}
