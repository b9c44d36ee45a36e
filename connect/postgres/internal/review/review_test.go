package review

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/types"
)

// A scene has captured tables, each with the columns a, b and v and the primary key (a, b). The suite
// with a server has more cases.
type scene struct {
	Config
	Database
	all []*catalog.Definition
}

func newScene() *scene {
	s := &scene{Database: Database{Columns: map[uint32][]catalog.Column{}}}
	s.Capture = &catalog.Capture{Includes: func(_, table string) bool { return table != "other" }}
	s.Events = &event.Options{Options: cdc.Options{
		Prefix:         "p",
		IncludesColumn: func(string) bool { return true },
		KeyColumns:     func(string, []string) ([]string, error) { return nil, nil },
		AsText:         func(string) bool { return false },
		Mask:           func(string) *cdc.Mask { return nil },
	}}
	return s
}

func (s *scene) add(name string) *catalog.Definition {
	d := &catalog.Definition{OID: uint32(len(s.all) + 1), Schema: "s", Name: name, Logged: true, Identity: "d",
		Keys: []catalog.Key{{Columns: []string{"a", "b"}, Primary: true}}}
	text := &types.Type{Name: "text"}
	s.Columns[d.OID] = []catalog.Column{{Name: "a", Key: 1, Type: text}, {Name: "b", Key: 2, Type: text}, {Name: "v", Type: text}}
	s.all = append(s.all, d)
	s.Plan.Added = append(s.Plan.Added, d.Table())
	if s.Capture.Includes(d.Schema, d.Name) {
		s.Plan.Tables = append(s.Plan.Tables, d.Table())
	}
	return d
}

func (s *scene) judge() findings.Findings {
	s.Tables = catalog.NewForest(s.all)
	return s.Judge(&s.Database)
}

func TestWhatWouldBeWrongIsRejected(t *testing.T) {
	for want, spoil := range map[string]func(*scene, *catalog.Definition){
		"would share the topic":    func(s *scene, _ *catalog.Definition) { s.add("t.1") },
		`does not send column "b"`: func(_ *scene, d *catalog.Definition) { d.Stored = []string{"b"} },
		"list of columns":          func(s *scene, _ *catalog.Definition) { s.Plan.Tables[0].Published = []string{"a", "v"} },
		"is deferrable":            func(s *scene, d *catalog.Definition) { s.Columns[d.OID][0].Deferrable = true },
		"not in the replica identity": func(_ *scene, d *catalog.Definition) {
			d.Identity, d.Keys = "i", append(d.Keys, catalog.Key{Columns: []string{"v"}, Identity: true})
		},
		"s.other, which is not captured": func(s *scene, _ *catalog.Definition) { s.add("other").Keys = nil },
		"hides nothing": func(s *scene, _ *catalog.Definition) {
			s.Patterns = []findings.Pattern{{Setting: "column.exclude.list", Regexp: regexp.MustCompile("^t_1.v$"), Of: findings.Columns, Hides: true}}
		},
	} {
		s := newScene()
		d := s.add("t_1")
		if sound := s.judge(); sound.Problems != nil || sound.Warnings != nil {
			t.Fatalf("for a sound table: %v", sound)
		}
		spoil(s, d)
		if got := s.judge().Problems; len(got) != 1 || !strings.Contains(got[0].Error(), want) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}

func TestFindingsOfAKindAreBounded(t *testing.T) {
	s := newScene()
	for i := range 3 * findings.RepeatsMax {
		s.add(fmt.Sprint("t", i)).Identity = "n"
	}
	if got := s.judge().Warnings; len(got) != findings.RepeatsMax || !strings.HasSuffix(got[findings.RepeatsMax-1].Error(), "(further cases are not shown)") {
		t.Errorf("got %q", got)
	}
}
