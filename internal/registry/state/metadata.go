package state

import (
	"hash"
	"maps"
	"slices"
	"strconv"
)

// Metadata is what users attach to a schema. Like a RuleSet, it is never changed in place, and its
// methods accept nil.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

// versionProperty holds the number of the version, so that equal schemas can be different versions.
const versionProperty = "confluent:version"

// Property returns the value of a property, and whether it is set.
func (m *Metadata) Property(name string) (string, bool) {
	if m == nil {
		return "", false
	}
	value, ok := m.Properties[name]
	return value, ok
}

// merge returns a copy of m with the entries of over, and with its sets sorted.
func (m *Metadata) merge(over *Metadata) *Metadata {
	if m == nil && over == nil {
		return nil
	}
	merged := &Metadata{Tags: map[string][]string{}, Properties: map[string]string{}}
	for _, from := range []*Metadata{m, over} {
		if from == nil {
			continue
		}
		for path, tags := range from.Tags {
			merged.Tags[path] = sortedSet(tags)
		}
		maps.Copy(merged.Properties, from.Properties)
		merged.Sensitive = sortedSet(slices.Concat(merged.Sensitive, from.Sensitive))
	}
	return merged
}

func (m *Metadata) withVersion(number int) *Metadata {
	return m.merge(&Metadata{Properties: map[string]string{versionProperty: strconv.Itoa(number)}})
}

func (m *Metadata) withoutVersion() *Metadata {
	if _, ok := m.Property(versionProperty); ok {
		m = m.merge(nil)
		delete(m.Properties, versionProperty)
	}
	return m
}

// equal treats nil as empty.
func (m *Metadata) equal(o *Metadata) bool {
	a, b := valueOf(m), valueOf(o)
	return maps.EqualFunc(a.Tags, b.Tags, slices.Equal) && maps.Equal(a.Properties, b.Properties) && slices.Equal(a.Sensitive, b.Sensitive)
}

func (m *Metadata) hash(h hash.Hash) {
	hashStrings(h, present)
	for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
		hashStrings(h, path)
		hashStrings(h, m.Tags[path]...)
	}
	hashPairs(h, m.Properties)
	hashStrings(h, m.Sensitive...)
}

func sortedSet(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

func valueOf[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
