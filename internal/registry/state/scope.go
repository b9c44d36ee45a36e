package state

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/moldau/moldau/internal/schema"
)

// GlobalScope holds the config and the mode that all contexts inherit.
const GlobalScope = ":.__GLOBAL:"

// SubjectBytesMax bounds a new subject, with its context.
const SubjectBytesMax = 1024

// IsSubject reports whether a scope is one subject.
func IsSubject(scope string) bool {
	_, name := schema.SplitSubject(scope)
	return name != ""
}

// covers reports whether inner is scope or lies within it.
func covers(scope, inner string) bool {
	return scope == inner || scope == GlobalScope || !IsSubject(scope) && contextOf(scope) == contextOf(inner)
}

// lineage returns scope and the scopes that it inherits from, the nearest first.
func lineage(scope string) []string {
	switch {
	case scope == GlobalScope:
		return []string{scope}
	case IsSubject(scope):
		return []string{scope, schema.Qualify(contextOf(scope), ""), GlobalScope}
	}
	return []string{scope, GlobalScope}
}

func describe(scope string) string {
	if IsSubject(scope) {
		return fmt.Sprintf("subject %q", scope)
	}
	return fmt.Sprintf("context %q", contextOf(scope))
}

func checkScope(scope string) error {
	switch _, name := schema.SplitSubject(scope); {
	case len(scope) > SubjectBytesMax:
		return InvalidSubject.Errorf("the subject has %d bytes; the limit is %d", len(scope), SubjectBytesMax)
	case !utf8.ValidString(scope) || strings.ContainsFunc(scope, unicode.IsControl):
		return InvalidSubject.Errorf("subject %q must be UTF-8 without control characters", scope)
	case name == "__GLOBAL" || name == "__EMPTY" || name == "*" || strings.HasPrefix(name, AnyContext) || strings.HasPrefix(name, ":."):
		return InvalidSubject.Errorf("the name of subject %q is reserved", scope)
	}
	return nil
}

func checkSubject(subject string) error {
	if !IsSubject(subject) || strings.HasPrefix(subject, GlobalScope) {
		return InvalidSubject.Errorf("%q is not a subject; write NAME or :.CONTEXT:NAME", subject)
	}
	return checkScope(subject)
}
