package mask

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema/jsontree"
)

// A document can have the name of a field as data, beside its value: {"name":"email","value":"..."},
// a JSON Patch, or lists of columns and of values. These are the folded names of such members.
var (
	namingMembers = []string{
		"name", "names", "key", "keys", "keynames", "field", "fields", "fieldname", "path",
		"column", "columns", "columnname", "columnnames", "attribute", "property",
	}
	carryingMembers = []string{"old", "new", "from", "to", "before", "after", "val", "row", "rows"}
)

func carriesValue(member string) bool {
	folded := fold(member)
	return strings.Contains(folded, "value") || slices.Contains(carryingMembers, folded)
}

// valuePlace returns the place above those members of an object that carry a value. It is also
// selected for a Protobuf Any whose type the schema lacks.
func valuePlace(object *jsontree.Value, at place) place {
	for i := range object.Items {
		switch member := &object.Items[i]; {
		case member.Key == "@type" && len(object.Items) == 2:
			_, packed := object.GetString("value")
			at.selected = at.selected || packed
		case !slices.Contains(namingMembers, fold(member.Key)):
		case member.Kind == jsontree.Array:
			for j := range member.Items {
				at = at.namedBy(&member.Items[j])
			}
		default:
			at = at.namedBy(member)
		}
	}
	return at
}

// namedBy returns the place below the name that v has as its text. JSON and email addresses are no names.
func (p place) namedBy(v *jsontree.Value) place {
	if v.Kind != jsontree.String || len(v.Text) > nameBytesMax || strings.Contains(v.Text, `"`) || strings.Index(v.Text, "@") > 0 {
		return p
	}
	return p.below(v.Text)
}
