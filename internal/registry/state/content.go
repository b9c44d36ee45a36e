package state

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

// Content is what an id stands for.
type Content struct {
	Type       schema.Format      `json:"schemaType,omitempty"` // "" for Avro
	References []schema.Reference `json:"references,omitempty"`
	Metadata   *Metadata          `json:"metadata,omitempty"`
	RuleSet    *RuleSet           `json:"ruleSet,omitempty"`
	Text       string             `json:"schema"`
}

// Format returns the language of the schema.
func (c *Content) Format() schema.Format { return cmp.Or(c.Type, schema.Avro) }

// tidy gives equal contents one representation.
func (c *Content) tidy() {
	if c.Type == schema.Avro {
		c.Type = ""
	}
	c.Metadata, c.RuleSet = c.Metadata.merge(nil), c.RuleSet.merge(nil)
}

// A GUID identifies a Content in every context and every registry.
type GUID [16]byte

func (g GUID) String() string { return schema.Tag{GUID: g}.UUID() }

// ParseGUID parses 32 hexadecimal digits, with or without hyphens.
func ParseGUID(text string) (g GUID, ok bool) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != len(g) {
		return g, false
	}
	return GUID(b), true
}

// guid is Confluent's digest. It separates no fields and omits the format, so equal GUIDs do not
// prove equal contents.
func (c *Content) guid() GUID {
	h := md5.New()
	hashStrings(h, c.Text)
	for _, ref := range c.References {
		hashStrings(h, ref.Name, ref.Subject)
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(ref.Version)))
	}
	if c.Metadata != nil {
		c.Metadata.hash(h)
	}
	if c.RuleSet != nil {
		c.RuleSet.hash(h)
	}
	return GUID(h.Sum(nil))
}

// present precedes an optional part in the digest.
const present = "\x01"

func hashStrings(h hash.Hash, all ...string) {
	for _, s := range all {
		_, _ = io.WriteString(h, s)
	}
}

func hashPairs(h hash.Hash, pairs map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		hashStrings(h, key, pairs[key])
	}
}

// sameReferences reports whether a and b name the same versions from within a context, in any order.
func sameReferences(context string, a, b []schema.Reference) bool {
	if len(a) != len(b) || len(a) == 0 {
		return len(a) == len(b)
	}
	sorted := func(refs []schema.Reference) []schema.Reference {
		refs = Qualified(context, refs)
		slices.SortStableFunc(refs, func(a, b schema.Reference) int { return cmp.Compare(a.Name, b.Name) })
		return refs
	}
	return slices.Equal(sorted(a), sorted(b))
}

// Qualified returns a copy of the references of a schema in a context, with full subjects.
func Qualified(context string, references []schema.Reference) []schema.Reference {
	references = slices.Clone(references)
	for i := range references {
		references[i].Subject = schema.Qualify(context, references[i].Subject)
	}
	return references
}
