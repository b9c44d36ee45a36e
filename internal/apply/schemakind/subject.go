package schemakind

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/schema"
)

const (
	section = "schemas"
	// defaultContext is how the files and the API name the scope "".
	defaultContext = ":.:"
)

// Schemas is the section schemas.
var Schemas = apply.Kind[Subject]{
	Name:    section,
	Doc:     "The subjects of a schema registry, and its defaults.",
	Prepare: (*Subject).prepare,
	Read:    read,
}

// A Subject is an element of the section schemas. It can also be a context, which has no versions.
type Subject struct {
	manifest.Position
	Name          string         `yaml:"subject" doc:"NAME or :.CONTEXT:NAME. :.: stands for the registry's defaults, and :.CONTEXT: for those of a context."`
	Compatibility string         `yaml:"compatibility,omitempty" enum:"backward,backward-transitive,forward,forward-transitive,full,full-transitive,none" doc:"The default is inherited."`
	Mode          string         `yaml:"mode,omitempty" enum:"readwrite,readonly,readonly-override,import,forward" doc:"The default is inherited."`
	Config        map[string]any `yaml:"config,omitempty" doc:"Other fields of the registry's /config, such as normalize or alias."`
	Versions      []Version      `yaml:"versions,omitempty" doc:"The oldest first. Versions that only the registry has stay."`

	// These are set by prepare.
	scope  string
	config state.Config
	mode   state.Mode
}

// A Version is a schema of a subject.
type Version struct {
	manifest.Position
	Number     int         `yaml:"version,omitempty" min:"1" doc:"The number that it must have. Required with id."`
	ID         *int        `yaml:"id,omitempty" min:"0" doc:"The id that it must have. Without one, the registry chooses."`
	Deleted    bool        `yaml:"deleted,omitempty" doc:"It is soft-deleted, so records with its id can still be read."`
	Format     string      `yaml:"format,omitempty" enum:"avro,protobuf,json" doc:"The default follows from the file's extension or the text."`
	Schema     string      `yaml:"schema,omitempty" doc:"The text, instead of file."`
	SchemaFile string      `yaml:"file,omitempty" doc:"A file with the text, relative to this one."`
	References []Reference `yaml:"references,omitempty" doc:"The schemas that it refers to."`
	// Metadata and RuleSet are pointers because an empty one, unlike none, is not inherited.
	Metadata *map[string]any `yaml:"metadata,omitempty" doc:"As in the registry's API. A sensitive property can be a reference such as ${env:NAME}."`
	RuleSet  *map[string]any `yaml:"rule_set,omitempty" doc:"As in the registry's API."`

	content state.Content // set by prepare
}

// A Reference names a version that a schema needs.
type Reference struct {
	Name    string `yaml:"name" doc:"The Avro type, the Protobuf import or the $ref."`
	Subject string `yaml:"subject" doc:"The subject that has it."`
	Version int    `yaml:"version" min:"1" doc:"Its version there."`
}

// ID implements apply.Resource.
func (s Subject) ID() string { return s.Name }

func nameOf(scope string) string { return cmp.Or(scope, defaultContext) }

// apiWord turns full-transitive into FULL_TRANSITIVE, and fileWord back.
func apiWord(word string) string  { return strings.ToUpper(strings.ReplaceAll(word, "-", "_")) }
func fileWord(word string) string { return strings.ToLower(strings.ReplaceAll(word, "_", "-")) }

func (s *Subject) prepare() error {
	if strings.Trim(s.Name, ".") == "" {
		return s.Of("subject").Errorf("%q cannot name a subject; write %q for the registry's defaults", s.Name, defaultContext)
	}
	s.scope = schema.Qualify(schema.DefaultContext, s.Name)
	s.Name = nameOf(s.scope)
	s.mode = state.Mode(apiWord(s.Mode))
	if err := convert(s.Config, &s.config); err != nil {
		return s.Of("config").Errorf("config: %w", err)
	}
	if s.config.Level != "" {
		return s.Of("config").Errorf("write the level as compatibility, beside config")
	}
	s.config.Level = apiWord(s.Compatibility)
	var errs []error
	for i := range s.Versions {
		errs = append(errs, s.Versions[i].prepare())
	}
	return errors.Join(append(errs, s.checkOrder())...)
}

func (s *Subject) checkOrder() error {
	last := 0
	for i, v := range s.Versions {
		switch {
		case v.ID != nil && v.Number == 0:
			return v.Errorf("a version with an id needs its number; add version, or delete id")
		case v.ID != nil && i > 0 && s.Versions[i-1].ID == nil:
			return v.Errorf("a version with an id cannot follow one without; delete id, or give the earlier ones theirs")
		case v.Number != 0 && v.Number <= last:
			return v.Of("version").Errorf("version %d follows version %d; list each once, the oldest first", v.Number, last)
		}
		last = max(last, v.Number)
	}
	return nil
}

func (v *Version) prepare() (err error) {
	c := &v.content
	if c.Text, err = v.text(); err != nil {
		return v.Of("file").Errorf("%w", err)
	}
	if c.Type = schema.Format(apiWord(v.Format)); c.Type == "" {
		if c.Type, err = schema.DetectFormat(v.SchemaFile, c.Text); errors.Is(err, schema.ErrUnknownFormat) {
			return v.Errorf("%w; add format", err)
		} else if err != nil {
			return v.Errorf("%s: %w", cmp.Or(v.SchemaFile, "schema"), err)
		}
	}
	for _, r := range v.References {
		c.References = append(c.References, schema.Reference(r))
	}
	if err := convert(v.Metadata, &c.Metadata); err != nil {
		return v.Of("metadata").Errorf("metadata: %w", err)
	}
	if err := convert(v.RuleSet, &c.RuleSet); err != nil {
		return v.Of("rule_set").Errorf("rule_set: %w", err)
	}
	return nil
}

func (v *Version) text() (string, error) {
	if (v.Schema == "") == (v.SchemaFile == "") {
		return "", errors.New("a version needs either schema or file")
	}
	if v.SchemaFile == "" {
		return v.Schema, nil
	}
	content, err := settings.ReadLimited(v.Path(v.SchemaFile), schema.TextBytesMax)
	if err != nil {
		return "", err
	}
	text, err := settings.DecodeText(content)
	return schema.WithLF(text), err
}

// convert copies between the registry's types and free-form values, and refuses unknown fields.
func convert(from, into any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s cannot have a %s; put text in quotes", wrong.Field, wrong.Value)
	}
	return err
}

// freeForm returns the fields of one of the registry's types.
func freeForm(value any) (fields map[string]any) {
	_ = convert(value, &fields) // a map takes every field
	return fields
}
