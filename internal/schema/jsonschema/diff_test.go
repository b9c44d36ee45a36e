package jsonschema

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/schema"
)

func kindsOf(list []schema.Incompatibility) string {
	var kinds []string
	for _, in := range list {
		kinds = append(kinds, in.Kind)
	}
	slices.Sort(kinds)
	return strings.Join(kinds, " ")
}

// A change is checked in both directions: backward, after reads what before wrote; forward, the
// reverse. Each holds the kinds that are reported, in alphabetical order.
type change struct{ before, after, backward, forward string }

func checkChanges(t *testing.T, changes []change) {
	t.Helper()
	for _, c := range changes {
		before, after := mustParse(t, c.before), mustParse(t, c.after)
		if got := kindsOf(after.Incompatibilities(before)); got != c.backward {
			t.Errorf("%s reading %s:\n got %q\nwant %q", c.after, c.before, got, c.backward)
		}
		if got := kindsOf(before.Incompatibilities(after)); got != c.forward {
			t.Errorf("%s reading %s:\n got %q\nwant %q", c.before, c.after, got, c.forward)
		}
		for _, text := range []string{c.before, c.after} {
			if got := mustParse(t, text).Incompatibilities(mustParse(t, text)); got != nil {
				t.Errorf("%s reading itself: %v", text, got)
			}
		}
	}
}

const (
	str, integer, number = `{"type":"string"}`, `{"type":"integer"}`, `{"type":"number"}`

	draft4    = `"$schema":"http://json-schema.org/draft-04/schema#"`
	draft2019 = `"$schema":"https://json-schema.org/draft/2019-09/schema"`
	draft2020 = `"$schema":"https://json-schema.org/draft/2020-12/schema"`
)

func typed(name string, keywords ...string) string {
	return `{` + strings.Join(append([]string{`"type":"` + name + `"`}, keywords...), ",") + `}`
}

func object(keywords ...string) string { return typed("object", keywords...) }
func array(keywords ...string) string  { return typed("array", keywords...) }

func list(keyword string, subschemas ...string) string {
	return `"` + keyword + `":[` + strings.Join(subschemas, ",") + `]`
}

func of(keyword string, subschemas ...string) string { return "{" + list(keyword, subschemas...) + "}" }

func TestTypeRules(t *testing.T) {
	checkChanges(t, []change{
		{integer, number, "", "TYPE_NARROWED"},
		{str, number, "TYPE_CHANGED", "TYPE_CHANGED"},
		{typed("boolean"), typed("null"), "TYPE_CHANGED", "TYPE_CHANGED"},
		{object(), array(), "TYPE_CHANGED", "TYPE_CHANGED"},
		{str, `{}`, "", "TYPE_CHANGED"},
		{str, `true`, "", "TYPE_CHANGED"},
		{`false`, str, "", "TYPE_CHANGED"},
		{str, typed("string", `"$id":"urn:a"`, `"title":"T"`, `"description":"D"`, `"default":"x"`), "", ""},
		{str, `{"type":["string","null"]}`, "", "TYPE_CHANGED"},
		{`{"type":["string","null"]}`, `{"type":["null","number","string"]}`, "", "SUM_TYPE_NARROWED"},
		{typed("string", `"connect.type":"bytes"`), typed("number", `"connect.type":"bytes"`), "", ""},
		{str, `{"$ref":"#/definitions/s","definitions":{"s":` + str + `}}`, "", ""},
		{`{"minLength":1}`, `{"minLength":2}`, "MIN_LENGTH_INCREASED", ""},
	})
}

func TestLimitRules(t *testing.T) {
	for _, l := range []struct{ typ, keyword, tight, added, tightened string }{
		{"string", "maxLength", "2", "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"},
		{"string", "minLength", "9", "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"},
		{"number", "maximum", "4.5", "MAXIMUM_ADDED", "MAXIMUM_DECREASED"},
		{"number", "minimum", "5.5", "MINIMUM_ADDED", "MINIMUM_INCREASED"},
		{"integer", "exclusiveMaximum", "2", "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"},
		{"integer", "exclusiveMinimum", "9", "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"},
		{"number", "multipleOf", "10", "MULTIPLE_OF_ADDED", "MULTIPLE_OF_EXPANDED"},
		{"object", "maxProperties", "2", "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"},
		{"object", "minProperties", "9", "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"},
		{"array", "maxItems", "2", "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"},
		{"array", "minItems", "9", "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"},
		{"array", "maxContains", "2", "MAX_CONTAINS_ADDED", "MAX_CONTAINS_DECREASED"},
		{"array", "minContains", "9", "MIN_CONTAINS_ADDED", "MIN_CONTAINS_INCREASED"},
	} {
		const contains = `"contains":true`
		with := func(value string) string { return typed(l.typ, draft2019, contains, `"`+l.keyword+`":`+value) }
		checkChanges(t, []change{
			{typed(l.typ, draft2019, contains), with("5"), l.added, ""},
			{with("5"), with(l.tight), l.tightened, ""},
			{with("5"), with("5.0"), "", ""},
		})
	}
}

func TestStringAndNumberRules(t *testing.T) {
	checkChanges(t, []change{
		{str, typed("string", `"pattern":"^a"`), "PATTERN_ADDED", ""},
		{typed("string", `"pattern":"^a"`), typed("string", `"pattern":"^(?!b)"`), "PATTERN_CHANGED", "PATTERN_CHANGED"},
		{typed("number", `"multipleOf":2`), typed("number", `"multipleOf":3`), "MULTIPLE_OF_CHANGED", "MULTIPLE_OF_CHANGED"},
		{typed("number", `"multipleOf":0.1`), typed("number", `"multipleOf":0.3`), "MULTIPLE_OF_EXPANDED", ""},
		{typed("integer", `"maximum":9007199254740993`), typed("integer", `"maximum":9007199254740992`), "MAXIMUM_DECREASED", ""},
		{typed("number", draft4, `"maximum":5`), typed("number", draft4, `"maximum":5`, `"exclusiveMaximum":true`), "EXCLUSIVE_MAXIMUM_ADDED", ""},
	})
}

func TestEnumRules(t *testing.T) {
	checkChanges(t, []change{
		{`{"enum":["a"]}`, `{"enum":["a","b"]}`, "", "ENUM_ARRAY_NARROWED"},
		{`{"enum":["a","b"]}`, `{"enum":["b","c"]}`, "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"},
		{`{"enum":[1,{"a":[null],"b":true}]}`, `{"enum":[{"b":true,"a":[null]},1.0]}`, "", ""},
		{`{"enum":[1]}`, `{"enum":["1"]}`, "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"},
		{`{"const":"a"}`, `{"const":"b"}`, "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"},
		{`{"const":"a"}`, `{"enum":["a","b"]}`, "", "ENUM_ARRAY_NARROWED"},
		{typed("string", `"enum":["a"]`), typed("string", `"enum":["a","b"]`), "", "COMBINED_TYPE_SUBSCHEMAS_CHANGED ENUM_ARRAY_NARROWED"},
		{typed("string", `"enum":["a"]`), str, "", "TYPE_CHANGED"},
	})
}

const (
	closed    = `"additionalProperties":false`
	onlyText  = `"additionalProperties":` + str
	requiredA = `"required":["a"]`
)

func propertyA(subschema string) string { return `"properties":{"a":` + subschema + `}` }

var withDefault = typed("string", `"default":""`)

func TestContentModelRules(t *testing.T) {
	const patterns = `"patternProperties":{"^(?=a)":` + str + `}`
	const added, removed = "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
	checkChanges(t, []change{
		// Open.
		{object(), object(propertyA(str)), "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{object(), object(propertyA(str), requiredA), "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{object(), object(propertyA(withDefault), requiredA), "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{object(), object(propertyA(`{}`)), "", ""},
		{object(), object(propertyA(`true`)), "", ""},
		// Closed.
		{object(closed), object(closed, propertyA(str)), "", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{object(closed), object(closed, propertyA(str), requiredA), "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{object(closed), object(closed, propertyA(withDefault), requiredA), "", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{object(closed), object(closed, propertyA(`false`)), "", ""},
		{object(closed), object(propertyA(str)), "", "ADDITIONAL_PROPERTIES_REMOVED PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		// Partially open.
		{object(onlyText), object(onlyText, propertyA(str)), "", ""},
		{object(onlyText), object(onlyText, propertyA(number)), added + " TYPE_CHANGED", removed + " TYPE_CHANGED"},
		{object(onlyText), object(onlyText, propertyA(str), requiredA), "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", ""},
		{object(patterns), object(patterns, propertyA(str)), "", ""},
		{object(patterns), object(patterns, propertyA(number)), added + " TYPE_CHANGED", removed + " TYPE_CHANGED"},
		{object(patterns), object(patterns, `"properties":{"b":`+number+`}`), "", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		// From one model to another.
		{object(), object(closed), "ADDITIONAL_PROPERTIES_REMOVED", ""},
		{object(), object(`"additionalProperties":true`), "", ""},
		{object(), object(onlyText), "ADDITIONAL_PROPERTIES_NARROWED", ""},
		{object(onlyText), object(closed), "ADDITIONAL_PROPERTIES_REMOVED", ""},
		{object(`"additionalProperties":` + number), object(`"additionalProperties":` + integer), "TYPE_NARROWED", ""},
		{object(draft2020), object(draft2020, `"unevaluatedProperties":false`), "UNEVALUATED_PROPERTIES_REMOVED", ""},
		{object(draft2020), object(draft2020, `"unevaluatedProperties":`+str), "UNEVALUATED_PROPERTIES_NARROWED", ""},
		{object(draft2019, `"unevaluatedProperties":false`), object(draft2019, `"unevaluatedProperties":false`, propertyA(str)), "", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{object(draft2019, `"unevaluatedProperties":`+number), object(draft2019, `"unevaluatedProperties":`+number, propertyA(integer)), added + " TYPE_NARROWED", ""},
	})
}

func TestRequiredAndDependencyRules(t *testing.T) {
	const refWithDefault = `{"$ref":"#/definitions/s","default":""}`
	changes := []change{
		{object(propertyA(integer)), object(propertyA(number)), "", "TYPE_NARROWED"},
		{object(propertyA(str)), object(propertyA(str), requiredA), "REQUIRED_ATTRIBUTE_ADDED", ""},
		{object(propertyA(str)), object(propertyA(withDefault), requiredA), "", ""},
		{object(propertyA(str)), object(propertyA(refWithDefault), requiredA, `"definitions":{"s":`+str+`}`), "", ""},
	}
	for _, k := range []struct{ draft, names, schemas string }{{draft4, "dependencies", "dependencies"}, {draft2020, "dependentRequired", "dependentSchemas"}} {
		on := func(keyword, value string) string { return object(k.draft, `"`+keyword+`":{"a":`+value+`}`) }
		changes = append(changes,
			change{object(), on(k.names, `["b"]`), "DEPENDENCY_ARRAY_ADDED", ""},
			change{on(k.names, `["b"]`), on(k.names, `["b","c"]`), "DEPENDENCY_ARRAY_EXTENDED", ""},
			change{on(k.names, `["b"]`), on(k.names, `["c"]`), "DEPENDENCY_ARRAY_CHANGED", "DEPENDENCY_ARRAY_CHANGED"},
			change{object(), on(k.schemas, object(`"minProperties":2`)), "DEPENDENCY_SCHEMA_ADDED", ""},
			change{on(k.schemas, object(`"minProperties":2`)), on(k.schemas, object(`"minProperties":3`)), "MIN_PROPERTIES_INCREASED", ""})
	}
	checkChanges(t, changes)
}

func TestArrayRules(t *testing.T) {
	checkChanges(t, []change{
		{array(), array(`"items":` + str), "SCHEMA_ADDED", ""},
		{array(`"items":` + integer), array(`"items":` + number), "", "TYPE_NARROWED"},
		{array(`"items":` + integer), array(draft2020, `"items":`+number), "", "TYPE_NARROWED"},
		{array(), array(`"uniqueItems":true`), "UNIQUE_ITEMS_ADDED", ""},
		{array(draft2020), array(draft2020, `"unevaluatedItems":false`), "UNEVALUATED_ITEMS_REMOVED", ""},
		{array(draft2020), array(draft2020, `"unevaluatedItems":`+str), "UNEVALUATED_ITEMS_NARROWED", ""},
	})
	for _, k := range []struct{ draft, tuple, rest, kind string }{
		{draft2019, "items", "additionalItems", "ADDITIONAL_ITEMS"},
		{draft2020, "prefixItems", "items", "ADDITIONAL_ITEMS"},
		{draft2020, "prefixItems", "unevaluatedItems", "UNEVALUATED_ITEMS"},
	} {
		tuple := func(rest string, items ...string) string {
			return array(k.draft, list(k.tuple, items...), `"`+k.rest+`":`+rest)
		}
		checkChanges(t, []change{
			{tuple("true", str, integer), tuple("true", str, number), "", "TYPE_NARROWED"},
			{tuple("true", str), tuple("true", str, number), "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", ""},
			{tuple("true", str), tuple("true", str, "{}"), "", ""},
			{tuple("false", str), tuple("false", str, number), "", "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
			{tuple("false", str), tuple("false", str, "false"), "", ""},
			{tuple(number, str), tuple(number, str, number), "", ""},
			{tuple(number, str), tuple(number, str, str), "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL TYPE_CHANGED",
				"ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL TYPE_CHANGED"},
			{tuple("true", str), tuple("false", str), k.kind + "_REMOVED", ""},
			{tuple("true", str), tuple(number, str), k.kind + "_NARROWED", ""},
			{tuple(number, str), tuple(integer, str), "TYPE_NARROWED", ""},
		})
	}
}

func TestCombinedRules(t *testing.T) {
	null, short, long := typed("null"), typed("string", `"maxLength":5`), typed("string", `"minLength":2`)
	for _, sum := range []string{"anyOf", "oneOf"} {
		checkChanges(t, []change{
			{str, of(sum, null, str), "", "TYPE_CHANGED"},
			{str, of(sum, null, number), "TYPE_CHANGED", "TYPE_CHANGED"},
			{str, of(sum, str), "", ""},
			{of(sum, str, null), of(sum, null, str), "", ""},
			{of(sum, str, null), of(sum, str, null, number), "", "SUM_TYPE_NARROWED"},
			{of(sum, str, null), of(sum, str, number), "COMBINED_TYPE_SUBSCHEMAS_CHANGED", "COMBINED_TYPE_SUBSCHEMAS_CHANGED"},
			{of(sum, null, integer), of(sum, null, number), "", "COMBINED_TYPE_SUBSCHEMAS_CHANGED TYPE_NARROWED"},
			{of("allOf", str), of(sum, str), "", ""},
			{of("allOf", str), of(sum, str, null), "", "COMBINED_TYPE_CHANGED"},
			{typed("string", `"enum":["a"]`), of(sum, null, typed("string", `"enum":["a"]`)), "", "COMBINED_TYPE_CHANGED"},
		})
	}
	checkChanges(t, []change{
		{of("oneOf", str, null), of("anyOf", str, null), "", "COMBINED_TYPE_CHANGED"},
		{of("allOf", short, long), of("anyOf", short, long), "", "COMBINED_TYPE_CHANGED"},
		{of("allOf", short, long), of("allOf", short), "", "PRODUCT_TYPE_EXTENDED"},
		{of("allOf", short, long), short, "", "TYPE_CHANGED"},
		{of("allOf", short, long), of("allOf", long, short), "", ""},
		{of("allOf", short, long), of("allOf", short, str), "", "COMBINED_TYPE_SUBSCHEMAS_CHANGED MIN_LENGTH_ADDED"},
		// The first pairing that works for one part leaves none for the other.
		{of("anyOf", short, long), of("anyOf", str, short), "", "COMBINED_TYPE_SUBSCHEMAS_CHANGED MIN_LENGTH_ADDED"},
		{`{"not":` + number + `}`, `{"not":` + integer + `}`, "", "NOT_TYPE_EXTENDED"},
	})
}

func TestLenientPolicy(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{object(), object(propertyA(str)), ""},
		{object(), object(propertyA(withDefault), requiredA), ""},
		{object(propertyA(str)), object(closed), ""},
		{object(), object(onlyText), ""},
		{object(draft2020), object(draft2020, `"unevaluatedProperties":false`), ""},
		{of("oneOf", str, object()), of("oneOf", str, object(propertyA(str))), ""},
		{object(), object(propertyA(str), requiredA), "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"},
		{object(propertyA(number)), object(propertyA(str)), "TYPE_CHANGED"},
	} {
		before, after := mustParse(t, c.before), mustParse(t, c.after)
		if got := kindsOf(after.LenientIncompatibilities(before)); got != c.want || after.Incompatibilities(before) == nil {
			t.Errorf("%s reading %s: got %q, want %q, and a strict refusal", c.after, c.before, got, c.want)
		}
	}
}

func TestIncompatibilityNamesTheProperty(t *testing.T) {
	order := func(sku string) *Schema {
		return mustParse(t, object(`"properties":{"lines":`+array(`"items":{"$ref":"line.json"}`)+`}`),
			schema.Import{Name: "line.json", Text: object(`"properties":{"sku":` + sku + `}`)})
	}
	got := order(typed("string", `"maxLength":8`)).Incompatibilities(order(typed("string", `"maxLength":12`)))
	want := []schema.Incompatibility{{
		Kind:    "MAX_LENGTH_DECREASED",
		Path:    "#/properties/lines/items/properties/sku/maxLength",
		Message: "the property 'lines[].sku' has maxLength 8 in the {reader} schema and 12 in the {writer} schema",
	}}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestRecursiveSchemas(t *testing.T) {
	tree := func(value string) string {
		return object(`"properties":{"children":` + array(`"items":{"$ref":"#"}`) + `,"value":` + value + `}`)
	}
	checkChanges(t, []change{{tree(integer), tree(number), "", "TYPE_NARROWED"}})

	// While a is being compared, b seems compatible. The union then gets by without a, so only the
	// second visit to b can find the difference.
	mutual := func(value string, alternatives ...string) *Schema {
		return mustParse(t, object(
			`"properties":{"p":`+of("anyOf", alternatives...)+`,"q":{"$ref":"#/definitions/b"}}`,
			`"definitions":{"a":`+object(`"properties":{"b":{"$ref":"#/definitions/b"},"v":`+value+`}`)+`,"b":`+object(propertyA(`{"$ref":"#/definitions/a"}`))+`}`))
	}
	got := mutual(integer, `{"$ref":"#/definitions/a"}`, object()).Incompatibilities(mutual(number, `{"$ref":"#/definitions/a"}`))
	if len(got) != 1 || got[0].Path != "#/properties/q/properties/a/properties/v" {
		t.Errorf("got %q", got)
	}
}

func TestDiffOfExponentialChains(t *testing.T) {
	for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
		before, after := mustParse(t, doubling(keyword, 60, integer)), mustParse(t, doubling(keyword, 60, number))
		if got := after.Incompatibilities(before); got != nil {
			t.Errorf("%s: got %v", keyword, got)
		}
		if got := kindsOf(before.Incompatibilities(after)); !strings.Contains(got, "TYPE_NARROWED") {
			t.Errorf("%s: got %q", keyword, got)
		}
	}
}

// Rings of 149 and 151 definitions return to their first pair only after 22,499 levels.
func TestDiffIsAbandoned(t *testing.T) {
	ring := func(n int) *Schema {
		var definitions []string
		for i := range n {
			definitions = append(definitions, fmt.Sprintf(`"d%d":%s`, i, object(propertyA(fmt.Sprintf(`{"$ref":"#/definitions/d%d"}`, (i+1)%n)))))
		}
		return mustParse(t, `{"$ref":"#/definitions/d0","definitions":{`+strings.Join(definitions, ",")+`}}`)
	}
	if got := kindsOf(ring(149).Incompatibilities(ring(151))); got != "TOO_COMPLEX" {
		t.Errorf("got %q", got)
	}
}
