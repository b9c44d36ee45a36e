package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Rules is a parsed ssl.principal.mapping.rules. The first rule that matches gives the name.
type Rules []rule

// rule is RULE:pattern/replacement/[LU], or DEFAULT if it has no pattern.
type rule struct {
	pattern *regexp.Regexp
	whole   *regexp.Regexp // pattern, anchored at both ends
	// atEnd matches one character and then pattern. Java replaces the empty match that follows a
	// match at the end of the text, which package regexp skips.
	atEnd       *regexp.Regexp
	replacement string // a template of Regexp.Expand
	fold        func(string) string
}

// ParseRules parses rules separated by commas. Patterns have Go's syntax, which is Java's without
// lookaround, backreferences and possessive quantifiers. Text that is not a rule is an error,
// whereas Kafka skips it.
func ParseRules(text string) (Rules, error) {
	const separators = ", \t\r\n"
	var rules Rules
	for text = strings.TrimLeft(text, separators); text != ""; text = strings.TrimLeft(text, separators) {
		r, rest, err := parseRule(text)
		if text = strings.TrimSpace(rest); err == nil && text != "" && text[0] != ',' {
			err = fmt.Errorf("unexpected %q after it; separate rules with commas", text)
		}
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
		}
		rules = append(rules, r)
	}
	if len(rules) == 0 {
		return nil, errors.New("it has no rule, so every certificate would be rejected; use DEFAULT")
	}
	return rules, nil
}

func parseRule(text string) (r rule, rest string, err error) {
	if rest, ok := strings.CutPrefix(text, "DEFAULT"); ok {
		return r, rest, nil
	}
	rest, isRule := strings.CutPrefix(text, "RULE:")
	pattern, rest, hasPattern := cutAtSlash(rest)
	replacement, rest, hasReplacement := cutAtSlash(rest)
	if !isRule || !hasPattern || !hasReplacement {
		return r, "", fmt.Errorf("%q is not DEFAULT or RULE:pattern/replacement/ with an optional L or U", text)
	}
	if after, ok := strings.CutPrefix(rest, "L"); ok {
		r.fold, rest = strings.ToLower, after
	} else if after, ok := strings.CutPrefix(rest, "U"); ok {
		r.fold, rest = strings.ToUpper, after
	}
	if err := r.compile(pattern); err != nil {
		return r, "", err
	}
	r.replacement, err = template(replacement, r.pattern)
	return r, rest, err
}

// cutAtSlash cuts text at the first slash that no backslash escapes.
func cutAtSlash(text string) (before, after string, found bool) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '/':
			return text[:i], text[i+1:], true
		}
	}
	return "", "", false
}

func (r *rule) compile(pattern string) (err error) {
	if class := classOperator.FindString(pattern); class != "" {
		return fmt.Errorf("%q: intersections of character classes are not supported", class)
	}
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return err
	}
	if r.whole, err = regexp.Compile(`^(?:` + pattern + `)$`); err != nil {
		return err
	}
	r.atEnd, err = regexp.Compile(`^(?s:.)(?:` + pattern + `)$`)
	return err
}

// classOperator finds Java's [a-z&&[^b]], which Go would accept with another meaning.
var classOperator = regexp.MustCompile(`\[[^\]]*&&`)

// template translates a replacement of Java's Matcher to one of Regexp.Expand.
func template(replacement string, pattern *regexp.Regexp) (string, error) {
	var out strings.Builder
	for rest := replacement; rest != ""; {
		c := rest[0]
		rest = rest[1:]
		if c == '$' {
			reference, after, ok := cutReference(rest, pattern)
			if !ok {
				return "", fmt.Errorf(`the replacement %q has a $ that refers to no group; write \$ for a dollar sign`, replacement)
			}
			out.WriteString(reference)
			rest = after
			continue
		}
		if c == '\\' { // never the last byte: see cutAtSlash
			c, rest = rest[0], rest[1:]
		}
		if c == '$' {
			out.WriteByte('$')
		}
		out.WriteByte(c)
	}
	return out.String(), nil
}

// cutReference translates what follows a dollar sign. A number takes as many digits as still name
// a group. As in Kafka, a number that names none stays literal text if the pattern has groups.
func cutReference(text string, pattern *regexp.Regexp) (reference, rest string, ok bool) {
	if inner, braced := strings.CutPrefix(text, "{"); braced {
		name, rest, closed := strings.Cut(inner, "}")
		index := pattern.SubexpIndex(name)
		return fmt.Sprintf("${%d}", index), rest, closed && index > 0
	}
	group, digits := 0, 0
	for ; digits < len(text) && '0' <= text[digits] && text[digits] <= '9'; digits++ {
		next := 10*group + int(text[digits]-'0')
		if next > pattern.NumSubexp() {
			if digits == 0 {
				return "$$", text, pattern.NumSubexp() > 0
			}
			break
		}
		group = next
	}
	return fmt.Sprintf("${%d}", group), text[digits:], digits > 0
}

// Principal returns the name of the principal that a verified certificate stands for.
func (rules Rules) Principal(cert *x509.Certificate) (string, error) {
	dn, err := DistinguishedName(cert.RawSubject)
	if err != nil {
		return "", err
	}
	return rules.Map(dn)
}

// Map applies the rules to a distinguished name.
func (rules Rules) Map(dn string) (string, error) {
	for _, r := range rules {
		if r.pattern == nil {
			return dn, nil
		}
		if r.whole.MatchString(dn) {
			return r.apply(dn), nil
		}
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules matches %q", dn)
}

func (r rule) apply(dn string) string {
	name := r.pattern.ReplaceAllString(dn, r.replacement)
	matches := r.pattern.FindAllStringIndex(dn, -1)
	if last := matches[len(matches)-1]; last[0] < last[1] && last[1] == len(dn) {
		_, size := utf8.DecodeLastRuneInString(dn)
		end := dn[len(dn)-size:]
		if groups := r.atEnd.FindStringSubmatchIndex(end); groups != nil {
			groups[0] = len(end) // the match of pattern itself is empty
			name += string(r.atEnd.ExpandString(nil, r.replacement, end, groups))
		}
	}
	if r.fold != nil {
		return r.fold(name)
	}
	return name
}
