package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/formats"
)

// Tags are tags of one record or field within the text of a schema.
type Tags struct {
	Entity entity   `json:"schemaEntity"`
	Tags   []string `json:"tags"`
}

type entity struct {
	Path string `json:"entityPath"` // the full name of a record, and for a field a dot and its name
	Type string `json:"entityType"` // sr_record or sr_field
}

func (e entity) normalized() entity {
	return entity{strings.TrimPrefix(e.Path, "."), strings.ToLower(e.Type)}
}

// A Retagging derives a new version from an old one.
type Retagging struct {
	NewVersion  int       `json:"newVersion"`
	AddTags     []Tags    `json:"tagsToAdd"`
	RemoveTags  []Tags    `json:"tagsToRemove"`
	Metadata    *Metadata `json:"metadata"`
	RuleSet     *RuleSet  `json:"ruleSet"`
	MergeRules  *RuleSet  `json:"rulesToMerge"`
	RemoveRules []string  `json:"rulesToRemove"`
}

// Retagged returns the request that registers a version anew with a change, and its subject.
func (s *State) Retagged(subject string, number int, change Retagging) (string, Request, error) {
	v, err := s.Version(subject, number, false)
	if err != nil {
		return "", Request{}, err
	}
	r := Request{Content: v.Content, Version: cmp.Or(change.NewVersion, Latest), AddTags: change.AddTags, RemoveTags: change.RemoveTags}
	r.Metadata, r.RuleSet = cmp.Or(change.Metadata, v.Metadata).withoutVersion(), change.RuleSet
	if change.MergeRules == nil && change.RemoveRules == nil {
		return v.Subject, r, nil
	} else if change.RuleSet != nil {
		return "", r, InvalidRuleSet.Errorf("give either ruleSet, or rulesToMerge and rulesToRemove")
	}
	previous := cmp.Or(s.at(v.Subject, change.NewVersion-1), v) // the latest if no version is given
	rules, removed := valueOf(previous.RuleSet.merge(change.MergeRules)), map[string]bool{}
	for _, name := range change.RemoveRules {
		removed[name] = true
	}
	r.RuleSet = &RuleSet{withoutRules(rules.Migration, removed), withoutRules(rules.Domain, removed), withoutRules(rules.Encoding, removed), rules.EnableAt}
	return v.Subject, r, nil
}

const (
	tagsProperty = "confluent:tags"
	// tagEditsMax bounds the tags that a request adds and removes. Each edit reads all tags of its entity.
	tagEditsMax = 1000
	// recordNameBytesMax bounds the full name of a record that can be tagged. Each field's path repeats it.
	recordNameBytesMax = 1024
)

// withTags returns the request with its changes of tags made in its text.
func (s *State) withTags(r Request) (Request, error) {
	changes, edits, entities := slices.Concat(r.AddTags, r.RemoveTags), 0, map[entity]map[string]any{}
	for _, change := range changes {
		edits += len(change.Tags)
		entities[change.Entity.normalized()] = nil
	}
	switch {
	case len(changes) == 0 || len(r.Text) > schema.TextBytesMax: // candidate rejects that
		return r, nil
	case r.Format() != schema.Avro:
		return r, NotPermitted.Errorf("tags can be edited in Avro schemas only; write them into the %s schema, and register that", r.Format())
	case edits > tagEditsMax:
		return r, InvalidSchema.Errorf("the request adds and removes %d tags; the limit is %d", edits, tagEditsMax)
	}
	root, err := s.avroTree(&r.Content)
	if err != nil {
		return r, err
	}
	eachEntity(root, "", func(e entity, node map[string]any) {
		if _, wanted := entities[e]; wanted {
			entities[e] = node
		}
	})
	for i, change := range changes {
		node := entities[change.Entity.normalized()]
		if node == nil {
			return r, InvalidSchema.Errorf("the schema has no %q at the path %q, among its records with names of up to %d bytes", change.Entity.Type, change.Entity.Path, recordNameBytesMax)
		}
		editTags(node, change.Tags, i < len(r.AddTags))
	}
	r.Text, r.Version = string(encode(root)), cmp.Or(r.Version, Latest)
	return r, nil
}

func (s *State) avroTree(c *Content) (root any, _ error) {
	if s.reserve != nil {
		if err := s.reserve(formats.ParseCost(schema.Source{Format: schema.Avro, Text: c.Text})); err != nil {
			return nil, err
		}
	}
	d := json.NewDecoder(strings.NewReader(strings.TrimPrefix(c.Text, "\ufeff")))
	d.UseNumber()
	if err := d.Decode(&root); err != nil {
		return nil, InvalidSchema.Errorf("Invalid schema of type AVRO: %v", err)
	}
	return root, nil
}

// tagsSyntax matches where a schema of any format has tags in its text.
var tagsSyntax = regexp.MustCompile(tagsProperty + `|\btags\s*:|\)\.tags\b`)

// FindTags returns the records and fields of c that have one of names as a tag, or any tag if names has "*".
func (s *State) FindTags(c *Content, names []string) (found []Tags, _ error) {
	switch {
	case !tagsSyntax.MatchString(c.Text):
		return nil, nil
	case c.Format() != schema.Avro:
		return nil, NotPermitted.Errorf("tags can be found and propagated in Avro schemas only; read them in the text of the %s schema", c.Format())
	}
	root, err := s.avroTree(c)
	eachEntity(root, "", func(e entity, node map[string]any) {
		tagged := Tags{Entity: e}
		tags, _ := node[tagsProperty].([]any)
		for _, tag := range tags {
			tagged.Tags = append(tagged.Tags, fmt.Sprint(tag))
		}
		if slices.ContainsFunc(tagged.Tags, func(tag string) bool { return slices.Contains(names, tag) || slices.Contains(names, "*") }) {
			found = append(found, tagged)
		}
	})
	return found, err
}

// withTagsOf returns the request with the tags of a version, which may be nil, on the records and fields
// that both have.
func (s *State) withTagsOf(r Request, v *Version) (Request, error) {
	if v == nil || v.Format() != r.Format() || len(r.Text) > schema.TextBytesMax {
		return r, nil
	}
	found, err := s.FindTags(&v.Content, []string{"*"})
	if len(found) == 0 {
		return r, err
	}
	tags := map[entity][]string{}
	for _, tagged := range found {
		tags[tagged.Entity] = tagged.Tags
	}
	root, err := s.avroTree(&r.Content)
	if err != nil {
		return r, err
	}
	eachEntity(root, "", func(e entity, node map[string]any) {
		if names := tags[e]; len(names) > tagEditsMax {
			err = InvalidSchema.Errorf("%s has %d tags to propagate; the limit is %d", e.Path, len(names), tagEditsMax)
		} else if len(names) > 0 {
			editTags(node, names, true)
		}
	})
	r.Text = string(encode(root))
	return r, err
}

func editTags(node map[string]any, names []string, add bool) {
	tags, _ := node[tagsProperty].([]any)
	for _, name := range names {
		if tags = slices.DeleteFunc(tags, func(tag any) bool { return tag == name }); add {
			tags = append(tags, name)
		}
	}
	if node[tagsProperty] = tags; len(tags) == 0 {
		delete(node, tagsProperty)
	}
}

// eachEntity calls visit for the records and fields of an Avro type.
func eachEntity(avroType any, namespace string, visit func(entity, map[string]any)) {
	branches, _ := avroType.([]any)
	node, _ := avroType.(map[string]any)
	if node != nil {
		branches = []any{node["type"], node["items"], node["values"]}
	}
	for _, inner := range branches {
		eachEntity(inner, namespace, visit)
	}
	fields, isRecord := node["fields"].([]any)
	if !isRecord {
		return
	}
	name, _ := node["name"].(string)
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		namespace, name = name[:dot], name[dot+1:]
	} else if own, ok := node["namespace"].(string); ok {
		namespace = own
	}
	if len(namespace)+len(name) > recordNameBytesMax {
		return
	}
	path := strings.TrimPrefix(namespace+"."+name, ".")
	visit(entity{path, "sr_record"}, node)
	for _, f := range fields {
		if field, ok := f.(map[string]any); ok {
			name, _ := field["name"].(string)
			visit(entity{path + "." + name, "sr_field"}, field)
			eachEntity(field["type"], namespace, visit)
		}
	}
}
