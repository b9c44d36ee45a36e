package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/avroschema"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// A Request is a schema that a client wants to register, look up or check.
type Request struct {
	Content
	ID      *int `json:"id"`      // for an import
	Version int  `json:"version"` // 0 for any, Latest, or the number that the version must have

	AddTags    []Tags `json:"schemaTagsToAdd"`
	RemoveTags []Tags `json:"schemaTagsToRemove"`
	// PropagateTags copies the tags in the text of the latest version.
	PropagateTags bool `json:"propagateSchemaTags"`

	Normalize bool `json:"-"`
	// Force skips the check of compatibility.
	Force bool `json:"-"`
	// Allow, unless it is nil, returns an *Error for a subject that the schema may not refer to.
	Allow func(subject string) error `json:"-"`
}

// A candidate is the schema of a request, within a subject.
type candidate struct {
	Content
	subject   string
	config    Config
	normalize bool
	// anyForm lets the candidate match a form of its Protobuf schema that has other message indexes.
	anyForm bool
	allow   func(subject string) error

	parsed  schema.Schema // nil if invalid is set
	invalid error
	text    string // canonical, or normalized
	digest  digest
}

// candidate parses the schema of a request. A schema that does not parse is not an error yet, because
// it may be stored all the same.
func (s *State) candidate(subject string, r Request) (*candidate, error) {
	c := &candidate{Content: r.Content, subject: subject, config: s.effectiveConfig(subject), allow: r.Allow}
	c.normalize = r.Normalize || valueOf(c.config.Normalize)
	c.tidy()
	switch {
	case strings.TrimSpace(c.Text) == "":
		return nil, InvalidSchema.Errorf(`Empty schema; put its text in the field "schema"`)
	case len(c.Text) > schema.TextBytesMax:
		return nil, SchemaTooLarge.Errorf("the schema has %d bytes; the limit is %d", len(c.Text), schema.TextBytesMax)
	case len(c.References) > schema.ImportsMax:
		return nil, InvalidSchema.Errorf("the schema has %d references; the limit is %d", len(c.References), schema.ImportsMax)
	}
	c.References = slices.Clone(c.References)
	for i, ref := range c.References {
		if ref.Name == "" || ref.Subject == "" || ref.Version < 1 && ref.Version != Latest {
			return nil, InvalidSchema.Errorf("Invalid schema: reference %d needs a name, a subject and a version", i+1)
		}
		if v := s.at(schema.Qualify(contextOf(subject), ref.Subject), ref.Version); v != nil {
			c.References[i].Version = v.Number
		}
	}
	if c.parsed, c.invalid = s.parse(subject, &c.Content, r.Allow); c.invalid == nil {
		if proto, ok := c.parsed.(*protoschema.Schema); ok && r.Normalize {
			c.parsed = proto.SkippingEntries()
		}
		c.text = textOf(c.parsed, c.normalize)
		c.digest = digestOf(c.parsed, c.normalize)
	}
	return c, nil
}

// inherit returns the candidate with the metadata and rules that it would have as the next version:
// its own or else those of the latest, between the config's defaults and overrides.
func (s *State) inherit(c *candidate) *candidate {
	next, latest := *c, valueOf(s.at(c.subject, Latest))
	next.Metadata = c.config.DefaultMetadata.merge(cmp.Or(c.Metadata, latest.Metadata.withoutVersion())).merge(c.config.OverrideMetadata)
	next.RuleSet = c.config.DefaultRuleSet.merge(cmp.Or(c.RuleSet, latest.RuleSet)).merge(c.config.OverrideRuleSet)
	return &next
}

// sameSchema reports whether v has the candidate's text, in any spelling, and its references and rules.
func (s *State) sameSchema(c *candidate, v *Version) bool {
	return c.Type == v.Type && sameReferences(v.Context(), c.References, v.References) && c.RuleSet.equal(v.RuleSet) &&
		(c.Text == v.Text || c.invalid == nil && (c.text == v.Text || s.hasForm(v, c.normalize, c.digest) && s.sameIndexes(c, v)))
}

// sameIndexes reports whether records of the candidate can name their Protobuf messages as those of v do.
func (s *State) sameIndexes(c *candidate, v *Version) bool {
	proto, ok := c.parsed.(*protoschema.Schema)
	if !ok || !v.hasMaps() {
		return true
	}
	stored, err := s.Parse(v, nil)
	return err == nil && proto.CanShareID(stored.(*protoschema.Schema), c.normalize, c.anyForm)
}

// inlines reports whether the candidate is v with the Avro types that v refers to written out, which is
// how Java's generated classes know their schema.
func (s *State) inlines(c *candidate, v *Version) bool {
	avro, ok := c.parsed.(*avroschema.Schema)
	if !ok || c.Type != v.Type || len(c.References) > 0 || len(v.References) == 0 || !c.RuleSet.equal(v.RuleSet) {
		return false
	}
	stored, err := s.Parse(v, c.allow)
	if err != nil {
		return false
	}
	if c.normalize {
		return stored.(*avroschema.Schema).ResolvedNormalized() == c.text
	}
	return stored.(*avroschema.Schema).Resolved() == avro.Canonical()
}

// find returns the last of versions that is the candidate, or nil. One with exactly its text and metadata
// comes first. A candidate that has a version number in its metadata is only that version.
func (s *State) find(c *candidate, versions []*Version) *Version {
	for _, v := range slices.Backward(versions) {
		if c.text == v.Text && c.Metadata.equal(v.Metadata) && s.sameSchema(c, v) {
			return v
		}
	}
	number, numbered := c.Metadata.Property(versionProperty)
	metadata := c.Metadata.withoutVersion()
	for _, v := range slices.Backward(versions) {
		stored, _ := v.Metadata.Property(versionProperty)
		if numbered && number != cmp.Or(stored, strconv.Itoa(v.Number)) {
			continue
		}
		if metadata.equal(v.Metadata.withoutVersion()) && (s.sameSchema(c, v) || s.inlines(c, v)) {
			return v
		}
	}
	return nil
}

// Lookup returns the version of a subject that has the schema of a request. A subject of the default
// context that lacks it is looked for in the other contexts.
func (s *State) Lookup(subject string, r Request, deleted bool) (*Version, error) {
	var invalid error
	for i, in := range s.inContexts(subject) {
		versions := Live(s.subjects[in], deleted)
		if len(versions) == 0 {
			continue
		}
		c, err := s.candidate(in, r)
		if err != nil {
			return nil, err
		}
		c.anyForm = true // a client that only looks up could not add its own
		if v := cmp.Or(s.find(c, versions), s.find(s.inherit(c), versions)); v != nil {
			return v, nil
		}
		if i == 0 {
			invalid = c.invalid
		}
	}
	_, missing := s.Versions(subject, deleted)
	return nil, cmp.Or(missing, invalid, errSchemaNotFound())
}

// holder returns a version in the candidate's context whose id the candidate can share, or nil.
func (s *State) holder(c *candidate) *Version {
	context, canonical := contextOf(c.subject), c.Content
	canonical.Text = c.text
	same := func(v *Version) bool {
		return c.Metadata.equal(v.Metadata) && v.Context() == context && s.sameSchema(c, v)
	}
	if i := slices.IndexFunc(s.guids[canonical.guid()], same); i >= 0 {
		return s.guids[canonical.guid()][i]
	}
	// Another registry spells the same schema differently, so its versions must be parsed.
	var oldest *Version
	for _, holders := range s.ids {
		if v := holders[0]; v.Form != canonicalForm && (oldest == nil || v.ID < oldest.ID) && same(v) {
			oldest = v
		}
	}
	return oldest
}
