package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func refs(subjects ...string) (list []Reference) {
	for _, s := range subjects {
		list = append(list, Reference{Name: s + ".json", Subject: s, Version: 1})
	}
	return list
}

var errNoSubject = errors.New("no such subject")

// graph serves each subject's name as its text.
func graph(edges map[string][]string) Fetch {
	return func(r Reference) (string, []Reference, error) {
		further, ok := edges[r.Subject]
		if !ok {
			return "", nil, errNoSubject
		}
		return r.Subject, refs(further...), nil
	}
}

func TestImportsFollowWhatTheyReferTo(t *testing.T) {
	got, err := Imports(refs("a", "b", "a"), graph(map[string][]string{"a": {"c"}, "b": {"c"}, "c": {"d"}, "d": nil}))
	want := []Import{{"d.json", "d"}, {"c.json", "c"}, {"a.json", "a"}, {"b.json", "b"}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestImportsReportCyclesAndMissingSubjects(t *testing.T) {
	fetch := graph(map[string][]string{"a": {"b"}, "b": {"a"}, "c": {"gone"}})
	_, err := Imports(refs("a"), fetch)
	if want := "the references are circular: a version 1 -> b version 1 -> a version 1"; err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
	_, err = Imports(refs("c"), fetch)
	if !errors.Is(err, errNoSubject) || !strings.Contains(err.Error(), `reference "gone.json" to gone version 1`) {
		t.Errorf("got %v", err)
	}
}

func TestImportsMayReferToAnEarlierVersion(t *testing.T) {
	got, err := Imports([]Reference{{"v2", "a", 2}}, func(r Reference) (string, []Reference, error) {
		if r.Version == 2 {
			return "", []Reference{{"v1", "a", 1}}, nil
		}
		return "", nil, nil
	})
	if err != nil || len(got) != 2 {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestImportLimits(t *testing.T) {
	// Each case resolves n schemas, and the limit is the largest n that works.
	flat := func(text string) func(int) ([]Import, error) {
		return func(n int) ([]Import, error) {
			var list []Reference
			for i := range n {
				list = append(list, refs(fmt.Sprint(i))...)
			}
			return Imports(list, func(Reference) (string, []Reference, error) { return text, nil, nil })
		}
	}
	deep := func(n int) ([]Import, error) {
		edges := map[string][]string{"1": nil}
		for i := 2; i <= n; i++ {
			edges[fmt.Sprint(i)] = []string{fmt.Sprint(i - 1)}
		}
		return Imports(refs(fmt.Sprint(n)), graph(edges))
	}
	for _, c := range []struct {
		resolve func(n int) ([]Import, error)
		limit   int
		want    string
	}{
		{deep, ReferenceDepthMax, "more than 100 deep"},
		{flat(""), ImportsMax, "more than 1000 schemas"},
		{flat(strings.Repeat(" ", 1<<20)), ImportBytesMax >> 20, "more than 32 MiB"},
	} {
		if got, err := c.resolve(c.limit); err != nil || len(got) != c.limit {
			t.Errorf("at the limit of %d: %d imports, %v", c.limit, len(got), err)
		}
		if _, err := c.resolve(c.limit + 1); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestSubjects(t *testing.T) {
	for _, c := range []struct{ subject, context, name, inStaging string }{
		{"orders", ".", "orders", ":.staging:orders"},
		{"a:b", ".", "a:b", ":.staging:a:b"},
		{":orders", ".", ":orders", ":.staging::orders"},
		{":.:orders", ".", "orders", "orders"},
		{":.prod:a:b", ".prod", "a:b", ":.prod:a:b"},
		{":.prod:", ".prod", "", ":.prod:"},
		{":.prod", ".prod", "", ":.prod:"},
	} {
		if context, name := SplitSubject(c.subject); context != c.context || name != c.name {
			t.Errorf("SplitSubject(%q) = %q, %q", c.subject, context, name)
		}
		if got := Qualify(".staging", c.subject); got != c.inStaging {
			t.Errorf("Qualify(.staging, %q) = %q", c.subject, got)
		}
	}
	if got := Qualify(DefaultContext, "orders"); got != "orders" {
		t.Errorf("got %q", got)
	}
}

func TestTags(t *testing.T) {
	const guid = "\x01\x00\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff"
	for data, want := range map[string]string{
		"\x00\x00\x00\x01\x02rest":     "schema id 258, rest",
		string(AppendID(nil, 1<<31-1)): "schema id 2147483647, ",
		guid + "rest":                  "schema 00112233-4455-6677-8899-aabbccddeeff, rest",
		guid[:16]:                      "",
		"":                             "",
		"\x00\x00\x00\x01":             "",
		"\x00\xff\xff\xff\xff":         "",
		`{"plain":"JSON, no tag"}`:     "",
	} {
		got := ""
		if tag, rest, ok := CutTag([]byte(data)); ok {
			got = fmt.Sprintf("%v, %s", tag, rest)
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", data, got, want)
		}
	}
}
