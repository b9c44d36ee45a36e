package mask

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/moldau/moldau/internal/base/settings"
)

// Limits of a rules file. docs/reference/limits.md lists them.
const (
	FileBytesMax = 1 << 20
	entriesMax   = 10_000 // with aliases expanded
	nameBytesMax = 512
	stepsMax     = 10
)

// Parse reads a rules file. Each of its errors starts with the name of the file and a line.
func Parse(file string, content []byte) (*Rules, error) {
	p := &parser{file: file}
	root, err := p.document(content)
	if err != nil {
		return nil, err
	}
	rules := p.rules(root)
	if len(p.errs) > 0 {
		return nil, errors.Join(p.errs...)
	}
	return rules, nil
}

type parser struct {
	file    string
	entries int
	errs    []error
}

// document returns the only document of the file that is not empty.
func (p *parser) document(content []byte) (root *yaml.Node, _ error) {
	text, err := settings.DecodeText(content)
	if err != nil {
		return nil, fmt.Errorf("%s:1: %w", p.file, err)
	}
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var doc yaml.Node
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, fmt.Errorf("%s:1: the file is empty; it needs version: 1, and rules", p.file)
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, p.syntaxError(text, err)
		case doc.Content[0].Tag == "!!null":
		case root != nil:
			return nil, fmt.Errorf("%s: a second YAML document starts here; put all rules into one list", p.where(&doc))
		default:
			root = doc.Content[0]
		}
	}
}

// syntaxError finds the line for the errors to which the library gives none.
func (p *parser) syntaxError(text string, err error) error {
	const advice = "indent with spaces, and put quotes around a pattern that starts with *"
	for _, pasted := range [][2]string{{"```", "a Markdown fence; remove it"}, {"\u00a0", "a no-break space; type a plain one"}} {
		if before, _, found := strings.Cut(text, pasted[0]); found {
			return fmt.Errorf("%s:%d: the line has %s", p.file, 1+strings.Count(before, "\n"), pasted[1])
		}
	}
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	if located, ok := strings.CutPrefix(message, "line "); ok {
		return fmt.Errorf("%s:%s; %s", p.file, located, advice)
	}
	offset := strings.IndexFunc(text, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
	if rest, ok := strings.CutPrefix(message, "unknown anchor '"); ok {
		anchor, _, _ := strings.Cut(rest, "'")
		offset = strings.Index(text, "*"+anchor)
	}
	return fmt.Errorf("%s:%d: %s; %s", p.file, 1+strings.Count(text[:max(0, offset)], "\n"), message, advice)
}

func (p *parser) where(n *yaml.Node) string { return fmt.Sprintf("%s:%d", p.file, n.Line) }

func (p *parser) reject(where, format string, args ...any) {
	if len(p.errs) < settings.ProblemsMax {
		p.errs = append(p.errs, fmt.Errorf("%s: %s", where, fmt.Sprintf(format, args...)))
	}
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// mapping returns the members of n, or nil if it is no mapping.
func (p *parser) mapping(n *yaml.Node, known ...string) map[string]*yaml.Node {
	if n.Kind != yaml.MappingNode {
		p.reject(p.where(n), "expected NAME: VALUE, with the names %s", strings.Join(known, ", "))
		return nil
	}
	members := map[string]*yaml.Node{}
	for pair := range slices.Chunk(n.Content, 2) {
		switch key := pair[0]; {
		case !slices.Contains(known, key.Value):
			p.reject(p.where(key), "%.100q is unknown here; use %s", key.Value, strings.Join(known, ", "))
		case members[key.Value] != nil:
			p.reject(p.where(key), "%s is given twice; join the two, or start a new rule with a dash", key.Value)
		default:
			members[key.Value] = resolve(pair[1])
		}
	}
	return members
}

// list returns the entries of a list, or a single one. check says what is wrong with one, or "".
func (p *parser) list(n *yaml.Node, check func(string) string) (entries []Entry) {
	if n == nil {
		return nil
	}
	elements := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		elements = n.Content
	}
	if len(elements) == 0 {
		p.reject(p.where(n), "the list is empty; fill it, or remove it")
	}
	if p.entries += len(elements); p.entries > entriesMax {
		p.reject(p.where(n), "the file has more than %d entries; use patterns with *", entriesMax)
		return nil
	}
	for _, element := range elements {
		e := Entry{Text: p.name(resolve(element)), Where: p.where(element)}
		if e.Text == "" {
			continue
		}
		if problem := check(e.Text); problem != "" {
			p.reject(e.Where, "%q: %s", e.Text, problem)
			continue
		}
		entries = append(entries, e)
	}
	return entries
}

// name returns "" if n is nil or is rejected.
func (p *parser) name(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	stray := func(r rune) bool { return !unicode.IsGraphic(r) || strings.ContainsRune("\"“”„‘’\ufffd", r) }
	switch text := strings.TrimSpace(n.Value); {
	case n.Kind != yaml.ScalarNode || n.Tag == "!!null" || text == "":
		p.reject(p.where(n), "expected a name; write it without a space after a colon, or in quotes")
	case len(text) > nameBytesMax:
		p.reject(p.where(n), "a name has at most %d bytes", nameBytesMax)
	case strings.ContainsFunc(text, stray):
		p.reject(p.where(n), "%+q has a quote or an invisible character in it; type it again, with straight quotes if any", text)
	case n.Style == 0 && strings.Contains(text, " - "):
		p.reject(p.where(n), "%q looks like several entries; indent them alike, or put quotes around a single name", text)
	default:
		return text
	}
	return ""
}

func (p *parser) rules(root *yaml.Node) *Rules {
	members := p.mapping(root, "version", "user_claim", "groups_claim", "rules")
	if members == nil {
		return nil
	}
	if version := members["version"]; version == nil {
		p.reject(p.where(root), "the version is missing; start the file with version: 1")
	} else if version.Value != "1" {
		p.reject(p.where(version), "this release reads version 1, and not %.20q", version.Value)
	}
	list := members["rules"]
	if list == nil || list.Kind != yaml.SequenceNode || len(list.Content) == 0 {
		p.reject(p.where(root), "the file has no list of rules; below rules:, start each with a dash")
		return nil
	}
	rules := &Rules{userClaim: p.name(members["user_claim"]), groupsClaim: p.name(members["groups_claim"])}
	for _, n := range list.Content {
		rules.All = append(rules.All, p.rule(n))
	}
	return rules
}

func (p *parser) rule(n *yaml.Node) *Rule {
	members := p.mapping(n, "topics", "fields", "headers", "hide", "for", "except", "clusters")
	if members == nil {
		return nil
	}
	rule := &Rule{
		Where:    p.where(n),
		Targets:  p.targets(members),
		For:      p.list(members["for"], checkPrincipal),
		Except:   p.list(members["except"], checkPrincipal),
		clusters: p.list(members["clusters"], checkName),
	}
	for _, e := range p.list(members["topics"], checkTopic) {
		rule.Topics = append(rule.Topics, Pattern{Entry: e, glob: newGlob(e.Text)})
	}
	if members["topics"] == nil {
		p.reject(rule.Where, `the rule has no topics; for all, write topics: ["*"]`)
	}
	if members["fields"] == nil && members["headers"] == nil && members["hide"] == nil {
		p.reject(rule.Where, "the rule masks nothing; give it fields, headers or hide")
	}
	for _, e := range rule.Except {
		if slices.ContainsFunc(rule.For, func(other Entry) bool { return other.Text == e.Text }) {
			p.reject(e.Where, "%q is in both for and except; remove one", e.Text)
		}
	}
	return rule
}

func (p *parser) targets(members map[string]*yaml.Node) (targets []Target) {
	add := func(noun string, e Entry, m Mask) {
		e.Text = noun + " " + e.Text
		targets = append(targets, Target{Entry: e, Mask: m})
	}
	for _, e := range p.list(members["fields"], checkField) {
		add("field", e, Mask{paths: newPaths(e.Text)})
	}
	for _, e := range p.list(members["headers"], checkName) {
		add("header", e, Mask{headers: []glob{newGlob(fold(e.Text))}})
	}
	for _, e := range p.list(members["hide"], checkPart) {
		add("the", e, Mask{hideKey: e.Text == "key", hideValue: e.Text == "value"})
	}
	return targets
}

func checkTopic(pattern string) string {
	illegal := func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-*", r)
	}
	if strings.ContainsFunc(pattern, illegal) || strings.HasPrefix(pattern, ".*") || strings.Contains(pattern, "-.*") {
		return "write a topic's name, with * for any characters, and several as [a, b]; this is no regular expression"
	}
	return ""
}

// checkName rejects the syntax of other products, which would match nothing.
func checkName(name string) string {
	if strings.ContainsAny(name, `,;[](){}|^$\?+`) || strings.HasPrefix(name, "/") {
		return "write a name such as email or card.number, with * for any characters, and several as [a, b]; arrays need no index"
	}
	return ""
}

func checkField(field string) string {
	if problem := checkName(field); problem != "" {
		return problem
	}
	switch steps := strings.Split(field, "."); {
	case len(steps) > stepsMax:
		return fmt.Sprintf("it has more than %d names; leave out some of the first", stepsMax)
	case slices.ContainsFunc(steps, func(step string) bool { return fold(step) == "" }):
		return "a name is missing beside a dot; for any characters, write * alone"
	}
	return ""
}

func checkPart(part string) string {
	if part != "key" && part != "value" {
		return `hide takes key and value; for all headers, write headers: ["*"]`
	}
	return ""
}

func checkPrincipal(principal string) string {
	kind, name, _ := strings.Cut(principal, ":")
	switch {
	case kind+":" != UserPrefix && kind+":" != groupPrefix, name == "", name != strings.TrimSpace(name):
		return "write User:NAME or Group:NAME"
	case strings.Contains(name, "*"):
		return "a principal is no pattern; a rule without for applies to everyone"
	case strings.Contains(name, UserPrefix), strings.Contains(name, groupPrefix):
		return "write several as [User:a, User:b]"
	}
	return ""
}
