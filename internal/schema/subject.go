package schema

import "strings"

// DefaultContext is the context of a subject that names none.
const DefaultContext = "."

// SplitSubject splits a subject such as ":.staging:orders-value" into its context, ".staging", and
// its name.
func SplitSubject(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// Qualify returns the full form of a subject that is named from within a context, as the subject of a
// reference is. A subject of the default context has no prefix.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = SplitSubject(subject)
	}
	if context == DefaultContext {
		return subject
	}
	return ":" + context + ":" + subject
}
