package apply

import (
	"reflect"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/apply/manifest"
)

// The keys of a document besides its sections.
const (
	versionKey   = "version"
	clusterIDKey = "cluster_id"
	freePrefix   = "x-" // a place for anchors

	formatVersion = 1
)

// A Converter reads a Kubernetes object, which is a document with an apiVersion. Its warnings name
// what it cannot honour.
type Converter func(document manifest.Position) (resources []Resource, warnings []string, err error)

// Files are the resources that a cluster should have. They do not change after Load.
type Files struct {
	sections  []Section
	resources map[string][]Resource // by section; one that is written as [] has a key too
	defined   map[resourceKey]manifest.Position
	pins      []clusterPin
	empty     []string // files without a document
	warnings  []string
}

type resourceKey struct{ section, id string }

// A clusterPin is a document's cluster_id.
type clusterPin struct {
	id    string
	where manifest.Position
}

// Load decodes and checks files. convert can be nil.
func Load(sections []Section, sources []manifest.Source, convert Converter) (*Files, error) {
	l := loader{convert: convert}
	l.sections = sections
	l.resources = make(map[string][]Resource)
	l.defined = make(map[resourceKey]manifest.Position)
	var parser manifest.Parser
	for _, source := range sources {
		documents, err := parser.Parse(source)
		l.problems.add(err)
		if err == nil && len(documents) == 0 {
			l.empty = append(l.empty, source.Name)
		}
		for _, document := range documents {
			l.problems.add(l.document(document))
		}
	}
	if len(l.empty) == len(sources) {
		l.problems.add(l.refuseEmpty())
	}
	return &l.Files, l.problems.err()
}

// refuseEmpty is for when an empty file, which is what a failed command leaves behind, would mislead.
func (f *Files) refuseEmpty() error {
	if len(f.empty) == 0 {
		return nil
	}
	return manifest.Position{File: f.empty[0], Line: 1}.Errorf(`the file is empty; if that is intended, write "version: 1" in it`)
}

type loader struct {
	Files
	convert  Converter
	problems problems
}

func (l *loader) document(document manifest.Position) error {
	entries, err := document.Entries()
	if err != nil {
		return err
	}
	if _, foreign := document.Field("apiVersion"); foreign && l.convert != nil {
		return l.foreignDocument(document)
	}
	if err := checkVersion(document); err != nil {
		return err
	}
	for _, e := range entries {
		l.problems.add(l.entry(e))
	}
	return nil
}

func checkVersion(document manifest.Position) error {
	at, found := document.Field(versionKey)
	if !found {
		return at.Errorf(`the document has no version; start it with "version: 1", or move the file away if it is for another program`)
	}
	var version int
	if err := manifest.Decode(at, versionKey, &version); err != nil {
		return err
	}
	if version != formatVersion {
		return at.Errorf("version %d is not supported; this program reads version %d", version, formatVersion)
	}
	return nil
}

func (l *loader) entry(e manifest.Entry) error {
	section := findSection(l.sections, e.Key)
	switch {
	case e.Key == versionKey || strings.HasPrefix(e.Key, freePrefix):
		return nil
	case e.Key == clusterIDKey:
		pin := clusterPin{where: e.Value}
		err := manifest.Decode(e.Value, e.Key, &pin.id)
		l.pins = append(l.pins, pin)
		return err
	case section == nil:
		return e.Value.Errorf("unknown field %q; a document has %s, %s, %s, and names that start with %s",
			e.Key, versionKey, clusterIDKey, strings.Join(Names(l.sections), ", "), freePrefix)
	case e.Value.IsNull():
		return nil
	}
	resources, err := section.decode(e.Value)
	l.add(section, resources...)
	return err
}

func (l *loader) foreignDocument(document manifest.Position) error {
	resources, warnings, err := l.convert(document)
	if err != nil {
		return err
	}
	l.warnings = append(l.warnings, warnings...)
	for _, r := range resources {
		i := slices.IndexFunc(l.sections, func(s Section) bool { return s.holds(r) })
		l.add(l.sections[i], r)
	}
	return nil
}

func (l *loader) add(section Section, resources ...Resource) {
	list := l.resources[section.name()]
	for _, r := range resources {
		r, err := section.prepare(r)
		l.problems.add(err)
		key := resourceKey{section: section.name(), id: r.ID()}
		if first, twice := l.defined[key]; twice && key.id != "" {
			l.problems.add(r.Where().Errorf("%s: %q is already defined at %s; delete one of the two", key.section, key.id, first.Place()))
			continue
		}
		l.defined[key] = r.Where()
		list = append(list, r)
	}
	l.resources[section.name()] = list
}

// Schema returns the JSON Schema of a document.
func Schema(sections []Section) manifest.Schema {
	properties := manifest.Schema{
		versionKey:   manifest.Schema{"const": formatVersion, "description": "The version of the file format."},
		clusterIDKey: manifest.SchemaOf(reflect.TypeFor[string](), "Refuse to run against any other cluster."),
	}
	for _, s := range sections {
		properties[s.name()] = s.schema()
	}
	return manifest.Schema{
		"$schema":              "http://json-schema.org/draft-07/schema#",
		"title":                "A file of moldau apply",
		"type":                 "object",
		"properties":           properties,
		"patternProperties":    manifest.Schema{"^" + freePrefix: manifest.Schema{"description": "Ignored; a place for anchors."}},
		"required":             []string{versionKey},
		"additionalProperties": false,
	}
}
