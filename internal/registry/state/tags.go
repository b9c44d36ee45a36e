package state

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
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
func (r Request) withTags() (Request, error) {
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
	var root any
	d := json.NewDecoder(strings.NewReader(strings.TrimPrefix(r.Text, "\ufeff")))
	d.UseNumber()
	if err := d.Decode(&root); err != nil {
		return r, InvalidSchema.Errorf("Invalid schema of type AVRO: %v", err)
	}
	findEntities(root, "", entities)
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

// findEntities sets the entries of found to the records and fields of an Avro type that they name.
func findEntities(avroType any, namespace string, found map[entity]map[string]any) {
	branches, _ := avroType.([]any)
	node, _ := avroType.(map[string]any)
	if node != nil {
		branches = []any{node["type"], node["items"], node["values"]}
	}
	for _, inner := range branches {
		findEntities(inner, namespace, found)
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
	note := func(e entity, node map[string]any) {
		if _, wanted := found[e]; wanted {
			found[e] = node
		}
	}
	path := strings.TrimPrefix(namespace+"."+name, ".")
	note(entity{path, "sr_record"}, node)
	for _, f := range fields {
		if field, ok := f.(map[string]any); ok {
			name, _ := field["name"].(string)
			note(entity{path + "." + name, "sr_field"}, field)
			findEntities(field["type"], namespace, found)
		}
	}
}
