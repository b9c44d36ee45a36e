package mask

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
)

const goodFile = `version: 1
rules:
  - topics: [orders, shop.*]
    fields: &personal [email, card.number]
    except: [User:ann]
  - topics: users
    fields: *personal
    clusters: [prod]
`

func TestFilesAsPeopleSaveThem(t *testing.T) {
	want, err := Parse("m.yaml", []byte(goodFile))
	if err != nil {
		t.Fatal(err)
	}
	utf16 := "\xff\xfe" + strings.Join(strings.Split(goodFile, ""), "\x00") + "\x00"
	for _, text := range []string{"\ufeff" + strings.ReplaceAll(goodFile, "\n", " \r\n"), utf16, goodFile + "---\n# caf\xe9"} {
		if got, err := Parse("m.yaml", []byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestBadFiles(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{goodFile, "# later\n", "1: the file is empty"},
		{goodFile, "version: 1\nrules: []", "1: the file has no list"},
		{"version: 1", "version: 2", "1: this release reads"},
		{"version: 1", "", "2: the version is missing"},
		{"version: 1", "version:\u00a01", "1: the line has a no-break space"},
		{"except", "exept", `5: "exept" is unknown`},
		{"  - topics: users", "    topics: users", "6: topics is given twice"},
		{"topics: users", "hide: key", "6: the rule has no topics"},
		{"fields: *personal", "", "6: the rule masks nothing"},
		{"*personal", "*mail", "7: unknown anchor"},
		{"shop.*", "^shop", `3: "^shop": write a topic`},
		{"shop.*", "shop-.*", `3: "shop-.*": write a topic`},
		{"email", "$.email", `4: "$.email": write a name`},
		{"email", ".*mail", `4: ".*mail": a name is missing`},
		{"email", "“email”", `4: "\u201cemail\u201d" has a quote`},
		{"*personal", "a, b", `7: "a, b": write a name`},
		{"*personal", "\n    - a\n      - b", `8: "a - b" looks like several`},
		{"User:ann", "ann", `5: "ann": write User:NAME`},
		{"User:ann", "User: ann", "5: expected a name"},
		{"except: [User:ann]", "for: []", "5: the list is empty"},
		{"except: [User:ann]", "for: User:*", `5: "User:*": a principal is no pattern`},
		{"[prod]\n", "[prod]\n---\nrules: []", "9: a second YAML document"},
		{"    except", "\texcept", "5: found character"},
	} {
		_, err := Parse("m.yaml", []byte(strings.Replace(goodFile, c.old, c.new, 1)))
		if err == nil || !strings.HasPrefix(err.Error(), "m.yaml:"+c.want) {
			t.Errorf("with %q: %v; want %s", c.new, err, c.want)
		}
	}
}

func TestRulesOfACluster(t *testing.T) {
	rules, _ := Parse("m.yaml", []byte(goodFile))
	for name, want := range map[string]int{"prod": 2, "test": 1} {
		if own, err := rules.In(name, []string{"prod", "test"}); err != nil || len(own.All) != want {
			t.Errorf("%s: %v, %v", name, own, err)
		}
	}
	if _, err := rules.In("", nil); err == nil || !strings.HasPrefix(err.Error(), "m.yaml:8: ") {
		t.Errorf("with an unknown cluster: %v", err)
	}
}

// FuzzParse checks that an error has a line, and that an accepted rule selects something.
func FuzzParse(f *testing.F) {
	f.Add([]byte(goodFile))
	located := regexp.MustCompile(`^m:\d+: `)
	f.Fuzz(func(t *testing.T, content []byte) {
		rules, err := Parse("m", content)
		if err != nil {
			if !located.MatchString(err.Error()) {
				t.Fatal(err)
			}
			return
		}
		for _, rule := range rules.All {
			if len(rule.Topics) == 0 || (Policy{rule}).Mask().IsZero() {
				t.Fatalf("%+v", rule)
			}
		}
	})
}
