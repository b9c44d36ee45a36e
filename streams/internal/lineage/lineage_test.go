package lineage

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/topology"
)

const countsLayout = "key-value, key string as text, value main.Total as JSON"

var (
	input     = cluster.Partition{Topic: "in"}
	changelog = cluster.Partition{Topic: "app-counts-changelog"}
	counts    = StorePartition{Store: "counts"}
	only      = Assignment{Inputs: []cluster.Partition{input}, Stores: []string{"counts"}, Instance: "a", Atomic: true}
)

// afterCommit returns an application that has committed offset 10 of its input, and 5 records of its store.
func afterCommit(t testing.TB) (*Plan, *Facts) {
	shape := Shape{Layout: countsLayout, Partitions: 1, Partitioner: "murmur2", Sources: []string{"in"}}
	plan := &Plan{
		App:     "app",
		Sources: []*Source{{Topic: "in", Partitions: 1, Stores: []string{"counts"}}},
		Stores:  []*Store{{Name: "counts", Changelog: changelog.Topic, Tasks: 1, Shape: shape}},
	}
	facts := &Facts{
		Now:     time.UnixMilli(1000),
		Journal: NewJournal(),
		Topics: map[string]Topic{
			"in":                {ID: TopicID{1}, Partitions: 1, Compacted: true, TombstoneRetention: time.Hour},
			changelog.Topic:     {ID: TopicID{2}, Partitions: 1},
			JournalTopic("app"): {ID: TopicID{3}, Partitions: 1},
		},
		Manifest: Manifest{Journal: TopicID{3}, Sources: []string{"in"}, Stores: []string{"counts"}, Layouts: map[string]string{"counts": countsLayout}},
	}
	positions := []cluster.Position{{Partition: input, Offset: 10, Metadata: "streams/1 time=7"}}
	commit := Commit{Time: facts.Now, Positions: positions, Stores: []StoreCommit{{Name: "counts", Writes: 5}}}
	for _, record := range plan.Resume(only, facts).Save(commit) {
		if err := facts.Journal.Apply(record); err != nil {
			t.Fatal(err)
		}
	}
	facts.Committed = map[cluster.Partition]cluster.Position{input: positions[0]}
	facts.Ends = map[cluster.Partition]int64{changelog: 6}
	return plan, facts
}

func kinds(findings []Finding, severity Severity) (kinds []string) {
	for _, f := range findings {
		if kind, _, _ := strings.Cut(f.ID, ":"); f.Severity == severity && !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

func TestPositions(t *testing.T) {
	const saved = "streams/1 time=7 offset=10"
	for name, tt := range map[string]struct {
		offset       int64
		metadata     string
		want         int64
		wantMetadata string
		due          bool
	}{
		"as committed":          {10, saved, 10, saved, false},
		"expired":               {-1, "", 10, saved, true},
		"from an old copy":      {4, "streams/1 time=2 offset=4", 10, saved, true},
		"moved by a tool":       {4, "", 4, "", true},
		"moved, metadata kept":  {4, saved, 4, "", true},
		"moved by release 0.2":  {15, "streams/1 time=9", 15, "streams/1 time=9", true},
		"journal is not yet up": {15, "streams/1 time=9 offset=15", 15, "streams/1 time=9 offset=15", true},
	} {
		plan, facts := afterCommit(t)
		facts.Committed[input] = cluster.Position{Partition: input, Offset: tt.offset, Metadata: tt.metadata}
		task := plan.Resume(only, facts)
		if got := task.Positions[input]; got.Offset != tt.want || got.Metadata != tt.wantMetadata || task.Due(facts.Now) != tt.due {
			t.Errorf("%s: got %+v and due %v, want %+v", name, got, task.Due(facts.Now), tt)
		}
	}
}

func withoutJournal(f *Facts) {
	f.Journal, f.Manifest.Journal = NewJournal(), TopicID{}
	f.Committed[input] = cluster.Position{Partition: input, Offset: 10, Metadata: "streams/1 time=7"}
}

func TestCheck(t *testing.T) {
	layout := func(old, now string) func(*Plan, *Facts) {
		return func(p *Plan, _ *Facts) { p.Stores[0].Layout = strings.Replace(countsLayout, old, now, 1) }
	}
	repartition := func(p *Plan) { p.Stores[0].Sources, p.Stores[0].Repartitions = nil, []string{"app-spread-repartition"} }
	for name, tt := range map[string]struct {
		change           func(*Plan, *Facts)
		refusal, warning string
	}{
		"nothing":       {change: func(*Plan, *Facts) {}},
		"renamed type":  {change: layout("main.Total", "model.Sum"), warning: "changed-layout"},
		"other format":  {change: layout("JSON", "Protobuf"), refusal: "changed-layout"},
		"other key":     {change: layout("string as text", "int64 as binary"), refusal: "changed-layout"},
		"truncated":     {change: func(_ *Plan, f *Facts) { f.Ends[changelog] = 4 }, refusal: "truncated-changelog"},
		"repartitioned": {change: func(p *Plan, _ *Facts) { repartition(p) }},
		"table away for long": {refusal: "missed-deletions", change: func(p *Plan, f *Facts) {
			p.Stores[0].Table, f.Now = true, f.Now.Add(2*time.Hour)
		}},
		"table away briefly": {change: func(p *Plan, f *Facts) { p.Stores[0].Table, f.Now = true, f.Now.Add(time.Minute) }},
		"0.2.0, unchanged":   {change: func(_ *Plan, f *Facts) { withoutJournal(f) }},
		"0.2.0, offsets expired": {refusal: "lost-positions", change: func(_ *Plan, f *Facts) {
			withoutJournal(f)
			f.Committed = nil
		}},
		"0.2.0, changelog deleted": {refusal: "lost-changelog", change: func(_ *Plan, f *Facts) {
			withoutJournal(f)
			delete(f.Topics, changelog.Topic)
			f.Ends = nil
		}},
		"0.2.0, repartitioned": {refusal: "moved-keys", change: func(p *Plan, f *Facts) {
			withoutJournal(f)
			repartition(p)
		}},
	} {
		plan, facts := afterCommit(t)
		tt.change(plan, facts)
		findings := plan.Check(facts).Findings
		if refusals, warnings := kinds(findings, Refusal), kinds(findings, Warning); strings.Join(refusals, " ") != tt.refusal || strings.Join(warnings, " ") != tt.warning {
			t.Errorf("%s: got %+v, want the refusal %q and the warning %q", name, findings, tt.refusal, tt.warning)
		}
		for _, f := range findings {
			plan.Accepted = append(plan.Accepted, f.ID)
		}
		if err := Refused(plan.Check(facts).Findings); err != nil {
			t.Errorf("%s: although accepted: %v", name, err)
		}
	}
}

func TestOnlyTheOwnersCurrentCopyIsWrittenBack(t *testing.T) {
	for name, tt := range map[string]struct {
		instance string
		offset   int64
		whole    bool
	}{"owner": {"a", 5, true}, "owner after a crash": {"a", 4, false}, "standby": {"b", 6, false}} {
		plan, facts := afterCommit(t)
		delete(facts.Topics, changelog.Topic)
		facts.Ends, facts.Instance = nil, tt.instance
		facts.Copies = map[StorePartition]Copy{counts: {Changelog: TopicID{2}, Offset: tt.offset}}
		v := plan.Check(facts)
		if len(v.Rescues) != 1 || v.Rescues[0].Whole != tt.whole || (Refused(v.Findings) == nil) != tt.whole {
			t.Errorf("%s: got %+v", name, v)
		}
	}
}

func TestRepartitionTopicWithoutPositions(t *testing.T) {
	const topic = "app-spread-repartition"
	plan, facts := afterCommit(t)
	facts.Topics[topic] = Topic{ID: TopicID{4}, Partitions: 1}
	facts.Manifest.Repartitions, facts.Manifest.LastRepartitions = []string{topic}, []string{topic}
	if got := kinds(plan.Check(facts).Findings, Refusal); !slices.Equal(got, []string{"unread-repartition"}) {
		t.Errorf("dropping the topic gives the refusals %q", got)
	}

	plan.Sources = append(plan.Sources, &Source{Topic: topic, Internal: true, Partitions: 1, Stores: []string{"added"}})
	plan.Stores = append(plan.Stores, &Store{Name: "added", Changelog: "app-added-changelog", Tasks: 1})
	if v := plan.Check(facts); len(v.Unstarted) != 0 || Refused(v.Findings) != nil {
		t.Errorf("got %+v, want the topic to be read from its beginning after a store was added", v)
	}

	facts.Manifest.LastRepartitions = nil
	v := plan.Check(facts)
	if got := kinds(v.Findings, Refusal); len(v.Unstarted) != 1 || v.Unstarted[0].Start != topology.Retained || !slices.Equal(got, []string{"leftover-repartition"}) {
		t.Errorf("got %+v, want a refusal for a topic that returns", v)
	}
	for _, f := range v.Findings {
		plan.Accepted = append(plan.Accepted, f.ID)
	}
	if v = plan.Check(facts); len(v.Unstarted) != 1 || v.Unstarted[0].Start != topology.Latest || Refused(v.Findings) != nil {
		t.Errorf("got %+v, want the accepted topic to start at its end", v)
	}
}

func TestStoreWithoutASavedMeaningIsNotRefused(t *testing.T) {
	plan, facts := afterCommit(t)
	plan.Stores[0].Meaning = Meaning{Join: "table-join", Left: []string{"topic in"}, Tables: []string{"rows"}, EmitOnClose: true, TTL: 1}
	task := plan.Resume(only, facts)
	if err := Refused(slices.Concat(plan.Check(facts).Findings, task.Findings)); err != nil || !task.Due(facts.Now) {
		t.Errorf("got %v and due %v, want the meaning to be saved", err, task.Due(facts.Now))
	}
}

func TestJournalFormat(t *testing.T) {
	_, facts := afterCommit(t)
	for want, got := range map[string]state.Pair{
		`input:in:0 {"version":1,"topic_id":"01000000000000000000000000000000","offset":10,"metadata":"streams/1 time=7 offset=10",` +
			`"time":1000,"atomic":true,"stores":["counts"]}`: facts.Journal.Inputs[input].Record(input),
		`store:counts:0 {"version":1,"changelog_id":"02000000000000000000000000000000","end":5,"time":1000,"instance":"a",` +
			`"layout":"` + countsLayout + `","partitions":1,"partitioner":"murmur2","sources":["in"]}`: facts.Journal.Stores[counts].Record(counts),
	} {
		if string(got.Key)+" "+string(got.Value) != want {
			t.Errorf("got  %s %s\nwant %s", got.Key, got.Value, want)
		}
	}
	if err := NewJournal().Apply(state.Pair{Key: []byte("input:in:0"), Value: []byte(`{"version":2}`)}); err == nil {
		t.Error("a record of a later format was accepted")
	}
}

func FuzzJournal(f *testing.F) {
	_, facts := afterCommit(f)
	start := SavedStart{TopicID: TopicID{1}, Offsets: []int64{3}}
	for _, r := range []state.Pair{facts.Journal.Inputs[input].Record(input), facts.Journal.Stores[counts].Record(counts), start.Record("in")} {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		plan, facts := afterCommit(t)
		before := facts.Journal.Clone()
		if err := facts.Journal.Apply(state.Pair{Key: key, Value: value}); err != nil && !reflect.DeepEqual(before, facts.Journal) {
			t.Errorf("a record that was rejected has changed the journal: %v", err)
		}
		plan.Check(facts)
		plan.Resume(only, facts)
	})
}

func TestWarningDoesNotHideRefusal(t *testing.T) {
	warning, refusal := Finding{ID: "a", Severity: Warning}, Finding{ID: "a", Severity: Refusal}
	got, err := Confirm([]Finding{warning, refusal, warning, refusal}, nil)
	if err != nil || !slices.Equal(got, []Finding{warning, refusal}) {
		t.Fatalf("got %v, %v", got, err)
	}
}

func TestReturningRepartitionStartsAfterItsPurgedRecords(t *testing.T) {
	const topic = "app-back-repartition"
	for _, known := range [][]string{{topic}, nil} {
		plan, facts := afterCommit(t)
		plan.Sources = append(plan.Sources, &Source{Topic: topic, Internal: true, Partitions: 1})
		facts.Topics[topic] = Topic{ID: TopicID{9}, Partitions: 1}
		facts.Manifest.Repartitions = known
		if got := plan.Check(facts).Unstarted; len(got) != 1 || got[0].Start != topology.Retained {
			t.Errorf("with %q in the manifest: %v", known, got)
		}
		facts.Manifest.LastRepartitions = []string{topic}
		if got := plan.Check(facts).Unstarted; len(got) != 0 {
			t.Errorf("a topic in use must start at 0, so that a loss shows: %v", got)
		}
	}
}
