package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// variablePattern matches ${ALIAS:KEY} and ${ALIAS:PATH:KEY} as Kafka's ConfigTransformer does, and
// ${ALIAS}, which no provider resolves.
var variablePattern = regexp.MustCompile(`\$\{([^:}]*)(?::(?:([^:}]*):)?([^}]*))?\}`)

// Variables resolves the variables in static settings. Providers usually supply secrets, so it
// remembers their values in order to keep them out of errors and warnings.
type Variables struct {
	providers map[string]provider // by alias
	resolved  []substitution
	bytes     int      // of all resolved values
	literal   []string // warnings about variables that name no provider
}

// substitution is a variable in the value of a setting, and what replaced it.
type substitution struct{ setting, variable, value string }

// ResolveVariables replaces the variables in the values of entries. A variable that its provider
// cannot resolve is an error; Kafka keeps its text, and creates a directory named ${env:DATA}.
func ResolveVariables(entries map[string]Entry) (*Variables, error) {
	return resolveVariables(entries, openFollowingLinks)
}

func resolveVariables(entries map[string]Entry, open opener) (*Variables, error) {
	v := &Variables{providers: make(map[string]provider)}
	var errs []error
	for _, alias := range SplitList(TrimTrailingComma(entries[ProvidersSetting].Value)) {
		p, err := newProvider(alias, entries, open)
		if err != nil {
			return nil, err
		}
		v.providers[alias] = p
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		e, err := v.resolve(entries[name])
		if err != nil && len(errs) < ProblemsMax {
			errs = append(errs, err)
		}
		entries[name] = e
	}
	return v, errors.Join(errs...)
}

func (v *Variables) resolve(e Entry) (_ Entry, err error) {
	literal := false
	e.Value = variablePattern.ReplaceAllStringFunc(e.Value, func(variable string) string {
		parts := variablePattern.FindStringSubmatch(variable)
		lookUp := v.providers[parts[1]]
		literal = literal || lookUp == nil
		if lookUp == nil || err != nil || v.bytes > FileBytesMax {
			return variable
		}
		var value string
		value, err = lookUp(parts[2], parts[3])
		v.bytes += len(value)
		if v.bytes > FileBytesMax {
			err = fmt.Errorf("the resolved values exceed the limit of %d KiB", FileBytesMax>>10)
		}
		if err != nil {
			err = fmt.Errorf("%s: %s: cannot resolve %s: %w", e.Where, e.Name, variable, err)
		}
		v.resolved = append(v.resolved, substitution{e.Name, variable, value})
		return value
	})
	if literal && len(v.literal) < ProblemsMax {
		v.literal = append(v.literal, fmt.Sprintf("%s: %s: the text ${...} is taken literally, because it names no provider of %s; "+
			"to use ${env:NAME} or ${file:PATH:KEY}, set %[3]s=env,file", e.Where, e.Name, ProvidersSetting))
	}
	return e, err
}

// Warnings returns a message for each setting with a variable that names no provider.
func (v *Variables) Warnings() []string { return v.literal }

// ConfiguresProvider reports whether a setting is the class or a parameter of a provider in use.
func (v *Variables) ConfiguresProvider(name string) bool {
	for alias := range v.providers {
		switch strings.TrimPrefix(name, ProvidersSetting+"."+alias+".") {
		case "class", "param.allowed.paths", "param.allowlist.pattern":
			return true
		}
	}
	return false
}

// RedactError applies Redact to each of the errors that err joins.
func (v *Variables) RedactError(err error) error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return errors.New(v.Redact(err.Error()))
	}
	var errs []error
	for _, err := range joined.Unwrap() {
		errs = append(errs, v.RedactError(err))
	}
	return errors.Join(errs...)
}

// Redact puts variables back in place of their values in a message. A message names a setting
// before it shows its value, or an element of it; what precedes the name is left alone, because a
// value such as 1 would match a line number.
func (v *Variables) Redact(message string) string {
	for _, s := range v.resolved {
		name := s.setting
		if name == "broker.id" && !strings.Contains(message, name) {
			name = "node.id"
		}
		before, after, found := strings.Cut(message, name)
		if !found {
			continue
		}
		for _, form := range shownAs(s.value) {
			after = replaceWord(after, form, s.variable)
		}
		message = before + name + after
	}
	return message
}

// shownAs returns the forms in which messages show a value, longest first: whole or by element,
// plain or quoted, and in capitals as the name of a listener.
func shownAs(value string) []string {
	var forms []string
	elements := SplitList(value)
	for _, e := range append(elements[:min(len(elements), elementsMax)], strings.TrimSpace(value)) {
		if quoted := strconv.Quote(e); e != "" {
			forms = append(forms, e, quoted[1:len(quoted)-1], strings.ToUpper(e))
		}
	}
	slices.SortStableFunc(forms, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return forms
}

// elementsMax bounds the time that Redact takes. No real list is as long.
const elementsMax = 1000

// shortBytesMax is the length up to which a value occurs inside other words by chance.
const shortBytesMax = 4

// replaceWord replaces old in text, except if it is short and part of a longer word or number.
func replaceWord(text, old, replacement string) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, old)
		out.WriteString(before)
		if !found {
			return out.String()
		}
		if len(old) <= shortBytesMax && (sameWord(before, old) || sameWord(old, after)) {
			out.WriteString(old)
		} else {
			out.WriteString(replacement)
		}
		text = after
	}
}

// sameWord reports whether the end of a and the start of b are both letters or digits.
func sameWord(a, b string) bool {
	last, _ := utf8.DecodeLastRuneInString(a)
	first, _ := utf8.DecodeRuneInString(b)
	return unicode.In(last, unicode.Letter, unicode.Digit) && unicode.In(first, unicode.Letter, unicode.Digit)
}
