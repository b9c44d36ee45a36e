package state

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema/avroschema"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// checkNew applies the rules that stored schemas need not follow. Unless validateNewSchemas is set,
// namespaces are free, because an unusual one changes no value.
func (c *candidate) checkNew() error {
	avro, ok := c.parsed.(*avroschema.Schema)
	validate := c.config.ValidateNewSchemas
	if !ok || validate != nil && !*validate {
		return nil
	}
	err := avro.CheckDefaults()
	if err == nil && validate != nil {
		err = avro.CheckNamespaces()
	}
	if err != nil {
		return InvalidSchema.Errorf("Invalid schema of type AVRO: %v; correct it, or set validateNewSchemas to false in the subject's config", err)
	}
	return nil
}

// reservedProperty lists the names that no top-level field may have, separated by commas.
const reservedProperty = "confluent:reserved"

func (m *Metadata) reserved() []string {
	list, _ := m.Property(reservedProperty)
	names := strings.Split(list, ",")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return slices.DeleteFunc(sortedSet(names), func(name string) bool { return name == "" })
}

// reservedFieldConflicts returns why validateFields rejects the candidate after versions.
func (c *candidate) reservedFieldConflicts(versions []*Version) (messages []string) {
	if !valueOf(c.config.ValidateFields) {
		return nil
	}
	reserved := c.Metadata.reserved()
	if len(versions) > 0 {
		for _, name := range versions[len(versions)-1].Metadata.reserved() {
			if _, kept := slices.BinarySearch(reserved, name); !kept {
				messages = append(messages, fmt.Sprintf("The new schema no longer lists the field %q in %s", name, reservedProperty))
			}
		}
	}
	for _, name := range c.topLevelFields() {
		if _, taken := slices.BinarySearch(reserved, name); taken {
			messages = append(messages, fmt.Sprintf("The new schema has the field %q, which %s reserves", name, reservedProperty))
		}
	}
	return messages[:min(len(messages), messagesMax)]
}

func (c *candidate) topLevelFields() (names []string) {
	if proto, ok := c.parsed.(*protoschema.Schema); ok {
		messages := proto.File().Messages()
		for i := range messages.Len() {
			fields := messages.Get(i).Fields()
			for j := range fields.Len() {
				names = append(names, string(fields.Get(j).Name()))
			}
		}
		return names
	}
	var root struct {
		Fields     []struct{ Name string }    // of an Avro record
		Properties map[string]json.RawMessage // of a JSON object
	}
	_ = json.Unmarshal([]byte(c.text), &root) // other types have no fields
	if c.Type != "" {
		return slices.Sorted(maps.Keys(root.Properties))
	}
	for _, f := range root.Fields {
		names = append(names, f.Name)
	}
	return names
}
