package verify

import "slices"

// A form returns the canonical text of a value. It returns a text that it cannot parse as it is, so
// that two such values are equal only if their texts are.
type form func(text string) string

// A pair has the forms for a source's column and its copy, which give equal values the same text.
type pair struct {
	source, copy form
	// searchable says that both databases find a value by its canonical text.
	searchable bool
}

// A family describes a kind of column in the source.
type family struct {
	form form
	// searchable are the kinds of the copy that make a searchable pair, and others those that only
	// compare. A text column always does.
	searchable, others []Kind
}

var numbers = []Kind{Number, Float32, Float64}

var families = map[Kind]family{
	Text:      {form: verbatim, searchable: []Kind{Text}},
	Bool:      {form: canonicalBool, searchable: []Kind{Bool, Number}, others: []Kind{Bits}},
	Number:    {form: canonicalNumber, searchable: numbers},
	Float32:   {form: canonicalFloat(32), searchable: []Kind{Float32, Float64}, others: numbers},
	Float64:   {form: canonicalFloat(64), searchable: []Kind{Float64}, others: numbers},
	Bits:      {form: canonicalBool, searchable: []Kind{Bits, Text, Bool, Number}}, // one bit becomes a boolean
	Date:      {form: canonicalTime, searchable: []Kind{Date}},
	Time:      {form: canonicalTime, searchable: []Kind{Time}},
	Timestamp: {form: canonicalTime, searchable: []Kind{Timestamp, Instant}},
	Instant:   {form: canonicalTime, searchable: []Kind{Timestamp, Instant}},
	ZonedTime: {form: canonicalZonedTime, searchable: []Kind{ZonedTime}},
	Interval:  {form: canonicalInterval, searchable: []Kind{Interval}},
	JSON:      {form: canonicalJSON, searchable: []Kind{JSON}},
	Hstore:    {form: canonicalHstore, others: []Kind{Hstore, JSON}},
	Point:     {form: canonicalPoint, others: []Kind{Point, JSON}},
}

// pairTypes reports whether the values of two types can be compared.
func pairTypes(source, copied Type, shiftsTimes bool) (_ pair, ok bool) {
	switch {
	case source.Kind == Unreadable:
		return pair{}, false
	case source.Kind == Bytes:
		return pair{source: verbatim, copy: verbatim, searchable: true}, copied.Kind == Bytes
	case copied.Kind == Bytes: // a type without a mapping travels as the bytes of its text
		return pair{source: verbatim, copy: decodeHex}, true
	case source.Kind == Array:
		return pairArrays(*source.Element, copied, shiftsTimes)
	case shiftsTimes && source.Kind != copied.Kind && (source.Kind == Instant || copied.Kind == Instant):
		return pair{}, false
	}
	f := families[source.Kind]
	p := pair{source: f.form, copy: f.form, searchable: slices.Contains(f.searchable, copied.Kind)}
	switch {
	case source.Kind == Text && copied.Padded && source.Padded:
		p.source, p.copy = trimPadding, trimPadding
	case source.Kind == Text && copied.Padded:
		p.copy = trimPadding
	case source.Kind == Number && copied.Kind == Float32: // MySQL's floats are read as doubles
		p.copy = func(text string) string { return canonicalNumber(canonicalFloat(32)(text)) }
	}
	return p, p.searchable || copied.Kind == Text || slices.Contains(f.others, copied.Kind)
}

// pairArrays compares an array with an array, or with JSON.
func pairArrays(element, copied Type, shiftsTimes bool) (_ pair, ok bool) {
	copiedElement := Type{Kind: Text}
	switch copied.Kind {
	case Array:
		copiedElement = *copied.Element
	case JSON, Text:
	default:
		return pair{}, false
	}
	elements, ok := pairTypes(element, copiedElement, shiftsTimes)
	syntax := arraySyntax{json: element.Kind == JSON, boxes: element.Name == "box"}
	return pair{
		source:     syntax.form(elements.source),
		copy:       syntax.form(elements.copy),
		searchable: elements.searchable && copied.Kind == Array,
	}, ok
}
