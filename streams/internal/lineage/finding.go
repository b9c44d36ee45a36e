package lineage

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/moldau/moldau/streams/internal/cluster"
)

// Severity is what a finding means for the application.
type Severity int

// The severities.
const (
	// Note is a change that costs nothing.
	Note Severity = iota
	// Warning is something that the user should know, although going on is right.
	Warning
	// Refusal says that the results would be wrong.
	Refusal
)

// Finding is something that has changed, or does not fit.
type Finding struct {
	// ID is the same on every instance and for every partition, and differs if the cause does.
	ID       string
	Severity Severity
	// Message has the cause and, for a refusal, the ways out.
	Message string
	// If, unless it is nil, is what must be looked up in a topic for the finding to hold.
	If *Probe
}

// Probe is a question about the part of a partition from an offset on.
type Probe struct {
	cluster.Partition
	From int64
	// Gaps asks whether compaction has removed anything. Otherwise the question is whether there is
	// a committed record whose timestamp is not ExceptTime.
	Gaps       bool
	ExceptTime int64
	// Spaces, unless it is empty, asks instead whether a changelog has a key that is not deleted and
	// starts with one of these bytes.
	Spaces string
}

// Refused returns an error with the refusals among the findings, or nil.
func Refused(findings []Finding) error {
	var errs []error
	for _, f := range findings {
		if f.Severity == Refusal {
			errs = append(errs, errors.New(f.Message))
		}
	}
	return errors.Join(errs...)
}

// Confirm returns the findings that hold, each ID once for a severity: one partition's warning must not
// hide another's refusal. It calls ask for those with a probe.
func Confirm(findings []Finding, ask func(Probe) (bool, error)) (confirmed []Finding, err error) {
	seen := map[Finding]bool{}
	for _, f := range findings {
		key := Finding{ID: f.ID, Severity: f.Severity}
		holds := !seen[key]
		if holds && f.If != nil {
			if holds, err = ask(*f.If); err != nil {
				return nil, err
			}
		}
		if holds {
			seen[key] = true
			confirmed = append(confirmed, f)
		}
	}
	return confirmed, nil
}

// findingID returns KIND:SUBJECT, and a checksum of the details if there are any.
func findingID(kind, subject string, details ...any) string {
	if len(details) == 0 {
		return kind + ":" + subject
	}
	return fmt.Sprintf("%s:%s:%08x", kind, subject, crc32.ChecksumIEEE(fmt.Appendln(nil, details...)))
}

// problem is the text of a refusal.
type problem struct {
	id    string
	cause string
	// remedy is the way out that loses least, if there is one besides a reset.
	remedy string
	// accepting says what the application does if the user accepts the problem.
	accepting string
	probe     *Probe
}

// ResetAdvice is the way out of every refusal.
func ResetAdvice(app string) string {
	return fmt.Sprintf("stop all instances and run `moldau streams reset %s`, which discards the state and reads the input again", app)
}

// Objection returns the finding for a problem that is not about the state: a refusal, or a warning
// if the user has accepted it.
func (p *Plan) Objection(id, cause, remedy, accepting string) Finding {
	return p.finding(problem{id: id, cause: cause, accepting: accepting}, remedy)
}

func (p *Plan) finding(of problem, remedies ...string) Finding {
	if p.accepts(of.id) {
		message := fmt.Sprintf("%s; the option Accept(%q) says to %s", of.cause, of.id, of.accepting)
		return Finding{ID: of.id, Severity: Warning, Message: message, If: of.probe}
	}
	remedies = slices.DeleteFunc(remedies, func(remedy string) bool { return remedy == "" })
	remedies = append(remedies, fmt.Sprintf("add the option streams.Accept(%q) to %s", of.id, of.accepting))
	return Finding{ID: of.id, Severity: Refusal, Message: of.cause + "; " + strings.Join(remedies, "; or "), If: of.probe}
}

func (p *Plan) accepts(id string) bool { return slices.Contains(p.Accepted, id) }

// UnusedAccepts returns the accepted IDs that are not among the findings of Check, and could be.
func (p *Plan) UnusedAccepts(findings []Finding) []string {
	return slices.DeleteFunc(slices.Clone(p.Accepted), func(id string) bool {
		return strings.HasPrefix(id, stalePositions+":") || slices.ContainsFunc(findings, func(f Finding) bool { return f.ID == id })
	})
}

// checker applies the rules, and collects their findings.
type checker struct {
	*Plan
	facts    *Facts
	findings []Finding
}

func (c *checker) refuse(of problem) {
	c.findings = append(c.findings, c.finding(of, of.remedy, ResetAdvice(c.App)))
}

func (c *checker) warn(id, format string, args ...any) {
	c.findings = append(c.findings, Finding{ID: id, Severity: Warning, Message: fmt.Sprintf(format, args...)})
}

func (c *checker) note(id, format string, args ...any) {
	c.findings = append(c.findings, Finding{ID: id, Severity: Note, Message: fmt.Sprintf(format, args...)})
}
