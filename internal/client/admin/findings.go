package admin

import "slices"

// Problem is what is wrong and what to do about it.
type Problem struct {
	What string `json:"what" doc:"What is wrong."`
	Do   string `json:"do" doc:"What to do about it."`
}

// A Finding is an entry of the list that moldau doctor, moldau cluster health and the console show.
type Finding struct {
	Check    string   `json:"check" doc:"The check that found it, as moldau doctor names it."`
	Severity string   `json:"severity" enum:"problem,warning"`
	Subject  *Subject `json:"subject" doc:"Null if it is about the cluster itself."`
	Problem
}

// A Subject is an application of the cluster, or a part of tiered storage or the backup, that a finding is about.
type Subject struct {
	Kind string `json:"kind" enum:"group,queue,connector,topic,bucket,link"`
	Name string `json:"name"`
}

// The statuses of a Check. The two in the middle are also the severities of a Finding.
const (
	CheckOK      = "ok"
	CheckWarning = "warning" // the cluster works, but is at risk
	CheckProblem = "problem"
	CheckSkipped = "skipped"
)

// A Check is the result of looking for one kind of fault.
type Check struct {
	Name     string    `json:"name"`
	Status   string    `json:"status"`
	Summary  string    `json:"summary"` // what was checked, or why it was skipped
	Problems []Problem `json:"problems"`
	Warnings []Problem `json:"warnings"`
}

// newCheck derives the status from the findings.
func newCheck(name, summary string, problems, warnings []Problem) Check {
	c := Check{name, CheckOK, summary, append([]Problem{}, problems...), append([]Problem{}, warnings...)}
	if len(problems) > 0 {
		c.Status = CheckProblem
	} else if len(warnings) > 0 {
		c.Status = CheckWarning
	}
	return c
}

func skipped(name, why string) Check { return Check{name, CheckSkipped, why, []Problem{}, []Problem{}} }

// wrong adds a problem of the cluster, which makes it unhealthy.
func (h *Health) wrong(what, do string) { h.report(CheckProblem, nil, Problem{what, do}) }

// warn adds a warning about the cluster.
func (h *Health) warn(what, do string) { h.report(CheckWarning, nil, Problem{what, do}) }

// report adds findings. The problem of an application leaves the cluster healthy: health is the
// gate of a rolling restart, which must not wait for what no broker can fix.
func (h *Health) report(severity string, subject *Subject, found ...Problem) {
	for _, p := range found {
		h.Findings = append(h.Findings, Finding{Severity: severity, Subject: subject, Problem: p})
		switch {
		case severity == CheckWarning:
			h.Warnings = append(h.Warnings, p)
		case subject != nil:
			h.ApplicationProblems = append(h.ApplicationProblems, p)
		default:
			h.Problems, h.Healthy = append(h.Problems, p), false
		}
	}
}

// closeCheck assigns the findings that belong to no check yet to the named one.
func (h *Health) closeCheck(name, summary string) {
	var problems, warnings []Problem
	for i := range h.Findings {
		f := &h.Findings[i]
		if f.Check != "" {
			continue
		}
		if f.Check = name; f.Severity == CheckProblem {
			problems = append(problems, f.Problem)
		} else {
			warnings = append(warnings, f.Problem)
		}
	}
	h.checks = append(h.checks, newCheck(name, summary, problems, warnings))
}

// skipCheck is closeCheck for a check that could not run, or only in part.
func (h *Health) skipCheck(name, why string) {
	h.closeCheck(name, why)
	if c := &h.checks[len(h.checks)-1]; c.Status == CheckOK {
		c.Status = CheckSkipped
	}
}

// rankFindings puts the cluster's problems first and the warnings last.
func (h *Health) rankFindings() {
	rank := func(f Finding) int {
		switch {
		case f.Severity == CheckWarning:
			return 2
		case f.Subject != nil:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(h.Findings, func(a, b Finding) int { return rank(a) - rank(b) })
}
