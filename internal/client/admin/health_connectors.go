package admin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// ConnectorsPath is the request of Connect's REST API that returns Connectors.
const ConnectorsPath = "/connectors?expand=status"

// causeBytesMax bounds the cause of a failure in a finding.
const causeBytesMax = 300

// Connectors are the connectors of a Connect cluster, by name.
type Connectors map[string]struct{ Status ConnectorStatus }

// ConnectorStatus is a part of what Connect reports about a connector.
type ConnectorStatus struct {
	Type      string
	Connector struct{ State, Trace string }
	Tasks     []taskStatus
	Warnings  []string // only from a Moldau worker
}

type taskStatus struct {
	ID           int
	State, Trace string
	Progress     struct { // only from a Moldau worker
		Stalled         bool
		Waiting, Notice string
		MissingTopics   []string `json:"missing_topics"`
	}
}

const connectFailed = "FAILED"

// State is the connector's, or FAILED if any task has failed.
func (s ConnectorStatus) State() string {
	if slices.ContainsFunc(s.Tasks, func(t taskStatus) bool { return t.State == connectFailed }) {
		return connectFailed
	}
	return s.Connector.State
}

// checkConnectors takes what Connect has responded, or why it has not.
func (h *Health) checkConnectors(connectors Connectors, err error) {
	if err != nil {
		h.warn("the connectors could not be checked: "+err.Error(), "check that Connect runs, and its URL")
	}
	for _, name := range slices.Sorted(maps.Keys(connectors)) {
		subject, status := &Subject{Kind: "connector", Name: name}, connectors[name].Status
		h.report(CheckProblem, subject, status.problems(name)...)
		h.report(CheckWarning, subject, status.warnings(name)...)
	}
	h.closeCheck("connectors", prose.Count(len(connectors), "connector"))
}

// problems names the first task that has failed and the first that has stalled, and counts the others.
func (s ConnectorStatus) problems(name string) (found []Problem) {
	status := "moldau connect status " + prose.ShellWord(name)
	restart := fmt.Sprintf("fix the cause, which %s shows in full, then run moldau connect restart %s", status, prose.ShellWord(name))
	if s.Connector.State == connectFailed {
		found = append(found, Problem{fmt.Sprintf("connector %q has failed%s", name, causeText(s.Connector.Trace)), restart})
	}
	var failed, stalled []taskStatus
	for _, t := range s.Tasks {
		if t.State == connectFailed {
			failed = append(failed, t)
		} else if t.Progress.Stalled {
			stalled = append(stalled, t)
		}
	}
	if len(failed) > 0 {
		what := fmt.Sprintf("connector %q has %s of %d; task %d failed%s",
			name, prose.Count(len(failed), "failed task"), len(s.Tasks), failed[0].ID, causeText(failed[0].Trace))
		found = append(found, Problem{what, restart})
	}
	if len(stalled) > 0 {
		what := fmt.Sprintf("connector %q has %s of %d; task %d makes no progress%s",
			name, prose.Count(len(stalled), "stalled task"), len(s.Tasks), stalled[0].ID, causeText(stalled[0].Progress.Waiting))
		found = append(found, Problem{what, "check the system that it connects to, and run " + status})
	}
	return found
}

// warnings names the connector's own, the first task that has gone on after a loss, and the topics
// that it waits for.
func (s ConnectorStatus) warnings(name string) (found []Problem) {
	status := "moldau connect status " + prose.ShellWord(name)
	for _, warning := range s.Warnings {
		found = append(found, Problem{fmt.Sprintf("connector %q%s", name, causeText(warning)), "run " + status})
	}
	if i := slices.IndexFunc(s.Tasks, func(t taskStatus) bool { return t.Progress.Notice != "" }); i >= 0 {
		what := fmt.Sprintf("task %d of connector %q went on after this%s", s.Tasks[i].ID, name, causeText(s.Tasks[i].Progress.Notice))
		found = append(found, Problem{what, "check what the connector has copied; the worker's log has every case"})
	}
	if i := slices.IndexFunc(s.Tasks, func(t taskStatus) bool { return len(t.Progress.MissingTopics) > 0 }); i >= 0 {
		what := fmt.Sprintf("connector %q waits for a topic that does not exist%s", name, causeText(strings.Join(s.Tasks[i].Progress.MissingTopics, ", ")))
		found = append(found, Problem{what, "create the topic, or correct its name in the connector's config"})
	}
	return found
}

// causeText returns the first line of a trace after a colon, or nothing.
func causeText(trace string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(trace), "\n")
	if line == "" {
		return ""
	}
	return ": " + wire.ClipText(line, causeBytesMax)
}
