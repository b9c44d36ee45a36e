package jsonschema

import (
	"strconv"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

// items holds the keywords of an array in the terms of draft 7, whatever the draft.
type items struct {
	every      *validator.Schema   // of all items, if the array is not a tuple
	tuple      []*validator.Schema // of the first items
	additional any                 // of the items after the tuple
}

func itemsOf(s *validator.Schema) items {
	switch declared := s.Items.(type) {
	case *validator.Schema:
		return items{every: declared}
	case []*validator.Schema:
		return items{tuple: declared, additional: s.AdditionalItems}
	}
	if len(s.PrefixItems) > 0 {
		return items{tuple: s.PrefixItems, additional: s.Items2020}
	}
	return items{every: s.Items2020}
}

func (d *differ) array(r, w *validator.Schema) *finding {
	readable, written := itemsOf(r), itemsOf(w)
	every := d.subschemas(readable.every, written.every)
	if every != nil && written.every == nil {
		every = reason("SCHEMA_ADDED", "", "has a schema in "+reader+" and none in "+writer)
	}
	found := []*finding{within("/items", "[]", every)}
	for i := range max(len(readable.tuple), len(written.tuple)) {
		var f *finding
		switch {
		case i >= len(readable.tuple):
			f = d.removed("ITEM_REMOVED", d.remainder(readable.additional, r.UnevaluatedItems), d.shapes.of(written.tuple[i]))
		case i >= len(written.tuple):
			f = d.itemAdded(d.shapes.of(readable.tuple[i]), d.remainder(written.additional, w.UnevaluatedItems))
		default:
			f = d.subschemas(readable.tuple[i], written.tuple[i])
		}
		found = append(found, within("/items/"+strconv.Itoa(i), "["+strconv.Itoa(i)+"]", f))
	}
	if extensionOf(r).uniqueItems && !extensionOf(w).uniqueItems {
		found = append(found, added("UNIQUE_ITEMS", "uniqueItems", "true"))
	}
	return all(append(found,
		d.rest("ADDITIONAL_ITEMS", "additionalItems", readable.additional, written.additional, false),
		d.rest("UNEVALUATED_ITEMS", "unevaluatedItems", r.UnevaluatedItems, w.UnevaluatedItems, false),
		countLimit("MAX_ITEMS", "maxItems", r.MaxItems, w.MaxItems),
		countLimit("MIN_ITEMS", "minItems", r.MinItems, w.MinItems),
		countLimit("MAX_CONTAINS", "maxContains", r.MaxContains, w.MaxContains),
		countLimit("MIN_CONTAINS", "minContains", r.MinContains, w.MinContains))...)
}

// itemAdded checks an item that only the reader declares against what the writer allows there.
func (d *differ) itemAdded(r, allowed *shape) *finding {
	if allowed == anyValue && r != anyValue {
		return reason("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", "",
			"is declared in "+reader+" but not in "+writer+", which has an open content model and so allows any value there")
	}
	return notCovered("ITEM_ADDED", reader, writer, d.compare(r, allowed))
}
