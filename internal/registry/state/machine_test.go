package state

import (
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/schema"
)

func replay(t testing.TB, log []Record) *Machine {
	m := NewMachine()
	for _, r := range log {
		if err := m.Apply(r, 0); err != nil {
			t.Fatalf("%s: %v", r.Key, err)
		}
	}
	return m
}

// compact keeps the last record of each key, unless that is a tombstone.
func compact(log []Record) (kept []Record) {
	seen := map[string]bool{}
	for _, r := range slices.Backward(log) {
		if !seen[string(r.Key)] && r.Value != nil {
			kept = append(kept, r)
		}
		seen[string(r.Key)] = true
	}
	slices.Reverse(kept)
	return kept
}

func dump(s *State) string {
	var b strings.Builder
	for _, v := range s.WithPrefix(AnyContext) {
		fmt.Fprintln(&b, v.Subject, v.Number, v.ID, v.Deleted, v.Text)
	}
	fmt.Fprintln(&b, s.configs, s.modes, s.contexts, s.maxIDs)
	return b.String()
}

func randomChange(random *rand.Rand, s *State) (added *Version, records []Record) {
	subject := []string{"a", "b", ":.c:a"}[random.IntN(3)]
	r := Request{Content: Content{Text: fmt.Sprintf(`{"type":"int","n":%d}`, random.IntN(6))}}
	switch random.IntN(8) {
	case 0, 1, 2:
		added, records, _ = s.Register(subject, r)
	case 3, 4:
		_, records, _ = s.DeleteVersion(subject, 1+random.IntN(4), random.IntN(2) == 0)
	case 5, 6:
		_, records, _ = s.DeleteSubject(subject, random.IntN(2) == 0)
	default:
		records, _ = s.DeleteContext(".c")
	}
	return added, records
}

func TestCompactionChangesNothingAndNoIDIsReused(t *testing.T) {
	for seed := range uint64(20) {
		random, m, texts := rand.New(rand.NewPCG(seed, 0)), NewMachine(), map[idKey]string{}
		var log []Record
		for range 200 {
			before := m.State()
			described := dump(before)
			v, records := randomChange(random, before)
			if v != nil {
				if text, used := texts[v.idKey()]; used && text != v.Text {
					t.Fatalf("seed %d: id %d stood for %s, and now for %s", seed, v.ID, text, v.Text)
				}
				texts[v.idKey()] = v.Text
			}
			for _, r := range records {
				if err := m.Apply(r, 0); err != nil {
					t.Fatal(err)
				}
			}
			if dump(before) != described {
				t.Fatalf("seed %d: a record has changed an earlier State", seed)
			}
			if log = append(log, records...); random.IntN(10) == 0 {
				want := dump(m.State())
				log = compact(log)
				if m = replay(t, log); dump(m.State()) != want {
					t.Fatalf("seed %d: after compaction\n%swant\n%s", seed, dump(m.State()), want)
				}
			}
		}
	}
}

func TestKeysAreConfluents(t *testing.T) {
	for k, want := range map[key]string{
		{Type: keySchema, Subject: "a<\"é\\😀", Version: 2}: `{"keytype":"SCHEMA","subject":"a<\"é\\` + `\uD83D` + `\uDE00","version":2,"magic":1}`,
		{Type: keyConfig}:                      `{"keytype":"CONFIG","magic":0}`,
		{Type: keyMode, Subject: ":.c:"}:       `{"keytype":"MODE","subject":":.c:","magic":0}`,
		{Type: keyDeleteSubject, Subject: "s"}: `{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}`,
		{Type: keyContext, Context: ".c"}:      `{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0}`,
		{Type: keyNoop}:                        `{"keytype":"NOOP","magic":0}`,
	} {
		if got := string(k.bytes()); got != want {
			t.Errorf("%s; want %s", got, want)
		}
	}
}

func TestAnOlderSpellingOfAKeyIsDeletedToo(t *testing.T) {
	log := []Record{{[]byte(`{"keytype":"CONFIG","subject":null,"magic":0}`), []byte(`{"compatibilityLevel":"NONE"}`)}}
	_, records, err := replay(t, log).State().DeleteConfig("")
	if left := compact(append(log, records...)); err != nil || len(left) != 0 {
		t.Errorf("%v; compaction leaves %s", err, left)
	}
}

func TestGUIDCoversAllParts(t *testing.T) {
	c := Content{
		Text: "text", References: []schema.Reference{{Name: "name", Subject: "subject", Version: 258}},
		Metadata: &Metadata{Tags: map[string][]string{"path": {"y", "x"}}, Properties: map[string]string{"l": "2", "k": "1"}, Sensitive: []string{"k"}},
		RuleSet:  &RuleSet{Domain: []Rule{{Name: "rule", Type: "CEL", Expr: "true", Disabled: true}}},
	}
	c.tidy()
	if want := GUID(md5.Sum([]byte("textnamesubject\x00\x00\x01\x02\x01pathxyk1l2k\x01ruleTRANSFORMWRITEREADCELtrue\x01"))); c.guid() != want {
		t.Errorf("%s; want %s", c.guid(), want)
	}
}

func FuzzApply(f *testing.F) {
	f.Add(`{"keytype":"SCHEMA","subject":"s","version":1}`, `{"id":1,"schema":"\"int\"","references":[{"name":"n","subject":"s","version":1}]}`)
	f.Add(`{"keytype":"SCHEMA","subject":"s","version":1}`, `null`)
	f.Add(`{"keytype":"CONFIG","subject":"s"}`, `{"compatibilityLevel":"ODD","defaultRuleSet":{"domainRules":[null]}}`)
	f.Add(`{"keytype":"NOOP","context":"."}`, `{"maxId":9223372036854775807}`)
	f.Fuzz(func(t *testing.T, k, value string) {
		m := NewMachine()
		_ = m.Apply(Record{[]byte(k), []byte(value)}, 0)
		v, records, err := m.State().Register("s", Request{Content: Content{Text: `"long"`}})
		if err == nil && len(records) > 0 && v.ID <= m.State().MaxID(schema.DefaultContext) {
			t.Errorf("id %d is not new", v.ID)
		}
	})
}
