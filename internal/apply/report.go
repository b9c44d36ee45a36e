package apply

import "fmt"

// A Report is what a plan or an export has to say besides its result.
type Report struct {
	Warnings []string
	// Incomplete says what could not be seen or compared.
	Incomplete []string
}

// A Reporter is one section's access to the scope and the report.
type Reporter struct {
	section string
	scope   Scope
	report  *Report
	matched map[string]bool // by the text of a selector
}

func newReporter(section string, scope Scope, report *Report) Reporter {
	return Reporter{section: section, scope: scope, report: report, matched: make(map[string]bool)}
}

// InScope reports whether a resource is to be exported, or to be pruned unless it is wanted. A
// pattern may match any of its names.
func (r *Reporter) InScope(names ...string) (selected bool) {
	for _, s := range r.scope {
		if s.has(r.section, names) {
			r.matched[s.text] = true
			selected = true
		}
	}
	return selected
}

// Warnf adds a warning.
func (r *Reporter) Warnf(format string, args ...any) {
	r.report.Warnings = append(r.report.Warnings, fmt.Sprintf(format, args...))
}

// Incompletef says that something could not be seen or compared, and what to do about it.
func (r *Reporter) Incompletef(format string, args ...any) {
	r.report.Incomplete = append(r.report.Incomplete, fmt.Sprintf(format, args...))
}

// warnOfIdlePatterns is called after the section has asked about all that it has.
func (r *Reporter) warnOfIdlePatterns(wanted []Resource) {
	for _, w := range wanted {
		r.InScope(w.ID())
	}
	for _, s := range r.scope {
		if s.section == r.section && s.pattern != nil && !r.matched[s.text] {
			r.Warnf("--scope %s matches nothing; a pattern must match the whole name, and only * is special in it", s.text)
		}
	}
}
