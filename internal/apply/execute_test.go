package apply

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply/manifest"
)

// A note is a resource of a server that accepts every change, and makes none.
type note struct {
	manifest.Position
	Text string `yaml:"text"`
}

func (n note) ID() string { return n.Text }

type deafServer struct{ do func(context.Context) error }

func (deafServer) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	return req.ResponseKind(), nil
}

func (deafServer) Export(*Reporter) []note { return nil }

func (s deafServer) Plan(p *Planner, wanted []note) {
	for _, n := range wanted {
		p.Add(Step{Changes: []Change{{Name: n.Text, Action: Create, Where: n.Position}}, Do: s.do})
	}
}

func planNotes(t *testing.T, secrets *Secrets, do func(context.Context) error) *Plan {
	server := deafServer{do: do}
	notes := Kind[note]{Name: "notes", Read: func(context.Context, *Cluster, []note) (State[note], error) { return server, nil }}
	files, err := Load([]Section{notes}, []manifest.Source{{Name: "f", Text: "version: 1\nnotes:\n- text: a\n- text: b\n- text: c"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := NewPlan(t.Context(), &Cluster{Broker: server, Secrets: secrets}, files)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestIgnoredChangeDoesNotPassForDone(t *testing.T) {
	plan := planNotes(t, nil, func(context.Context) error { return nil })
	if err := plan.Execute(t.Context(), func(int) {}); err != nil {
		t.Fatal(err)
	}
	if err := plan.Settle(t.Context()); err == nil || !strings.Contains(err.Error(), "still differs in notes a") {
		t.Errorf("got %v", err)
	}
}

func TestFailureStopsTheRunAndShowsNoSecret(t *testing.T) {
	t.Setenv("SECRET", `hun"ter`)
	secrets := new(Secrets)
	calls := 0
	plan := planNotes(t, secrets, func(context.Context) error {
		url, err := secrets.Resolve("u:${env:SECRET}@h/${topic}")
		if calls++; calls == 2 {
			return fmt.Errorf("bad %s or %[1]q", url)
		}
		return err
	})
	err := plan.Execute(t.Context(), func(int) {})
	if want := `f:4: notes b: bad u:(secret)@h/${topic} or "u:(secret)@h/${topic}"`; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if changes := plan.Changes(); calls != 2 || !changes[0].Done || changes[1].Done {
		t.Errorf("%d calls, and %+v", calls, changes)
	}
}

func TestNoTwoUsersShareAReference(t *testing.T) {
	seen := make(map[string]string)
	for _, name := range []string{"ab", "AB", "a-b", "a--b", "a_b", "a__b", "a.b", "a b", "юля", "оля"} {
		reference := SecretReference("user", name, "password")
		if other, ok := seen[reference]; ok {
			t.Errorf("%q and %q share %s", name, other, reference)
		}
		seen[reference] = name
	}
}
