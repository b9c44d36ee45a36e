package admin

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestAConnectorThatGoesOnOrWaitsIsAWarning(t *testing.T) {
	var connectors Connectors
	err := json.Unmarshal([]byte(`{"s": {"status": {"connector": {"state": "RUNNING"}, "warnings": ["it is at risk"], "tasks": [
		{"id": 0, "state": "RUNNING", "progress": {"missing_topics": ["a", "b"]}},
		{"id": 1, "state": "RUNNING", "progress": {"notice": "offsets 1 to 2 were deleted"}}]}}}`), &connectors)
	if err != nil {
		t.Fatal(err)
	}
	var h Health
	h.checkConnectors(connectors, nil)
	var got []string
	for _, w := range h.Warnings {
		got = append(got, w.What)
	}
	want := []string{
		`connector "s": it is at risk`,
		`task 1 of connector "s" went on after this: offsets 1 to 2 were deleted`,
		`connector "s" waits for a topic that does not exist: a, b`,
	}
	if !slices.Equal(got, want) || len(h.ApplicationProblems) > 0 {
		t.Errorf("got %q and %q", got, h.ApplicationProblems)
	}
}
