package registry_test

import "strings"

const protobuf = `"schemaType":"PROTOBUF"`

// One .proto file as its author wrote it, as Confluent's Java library prints it for a generated class and
// for a DynamicMessage, and as release 0.2.0 stored it.
const (
	eventWritten   = `syntax = "proto3"; message Event { map<string, string> tags = 1; message Paid {} message Refunded {} }`
	eventGenerated = `syntax = "proto3"; message Event { repeated .Event.TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; string value = 2; } message Paid {} message Refunded {} }`
	eventDynamic = `syntax = "proto3"; message Event { repeated tagsEntry tags = 1;
		message Paid {} message Refunded {} message tagsEntry { option map_entry = true; string key = 1; string value = 2; } }`
	eventStored = "syntax = \"proto3\";\n\nmessage Event {\n  map<string, string> tags = 1;\n\n  message Paid {}\n  message Refunded {}\n}\n"
)

func testMaps(c client) {
	c.expect("POST /subjects/e/versions "+body(eventWritten, protobuf), id(1), "!map_entry")
	c.expect("POST /subjects/e/versions "+body(eventDynamic, protobuf), id(1))
	c.expect("POST /subjects/e/versions "+body(eventStored, protobuf), id(1))
	c.expect("POST /subjects/e/versions?normalize=true "+body(eventGenerated, protobuf), id(1))
	c.expect("POST /subjects/e "+body(eventGenerated, protobuf), id(1))
	c.expect("POST /subjects/other/versions "+body(eventDynamic, protobuf), id(1))

	// This client counts the entry type, so it needs a text that has it.
	c.expect("POST /subjects/e/versions "+body(eventGenerated, protobuf), id(2), "map_entry")
	c.expect("POST /subjects/e "+body(eventGenerated, protobuf), id(2))
	c.expect("POST /subjects/e/versions "+body(eventWritten, protobuf), id(1))
	c.expect("POST /subjects/new/versions "+body(strings.ReplaceAll(eventStored, "Event", "New"), protobuf), id(3), "map_entry")
}

func testStoredMaps(c client) {
	c.expect(`PUT /mode/e {"mode":"IMPORT"}`, "200")
	c.expect("POST /subjects/e/versions "+body(eventStored, protobuf, `"id":7`), id(7))
	c.expect("DELETE /mode/e", "200")
	for _, form := range []string{eventWritten, eventGenerated, eventStored} {
		for _, path := range []string{"e", "e/versions", "e/versions?normalize=true", "other/versions"} {
			c.expect("POST /subjects/"+path+" "+body(form, protobuf), id(7))
		}
	}
	c.expect("GET /schemas/ids/7/schema", "="+eventStored)
}

func testNewSchemas(c client) {
	invalid := strings.Replace(order2, `["null","string"]`, `"string"`, 1)
	hyphen := record("my-shop.Order", "id:int")
	c.expect("POST /subjects/o/versions "+body(order1), id(1))
	c.expect("POST /subjects/o/versions "+body(invalid), code(42201), "note", "validateNewSchemas")
	c.expect("POST /compatibility/subjects/o/versions?verbose=true "+body(invalid), `"is_compatible":false`, "note")
	c.expect(`PUT /config/o {"validateNewSchemas":false}`, "200")
	c.expect("POST /subjects/o/versions "+body(invalid), id(2))
	c.expect(`PUT /config/o {"validateNewSchemas":true}`, "200")
	c.expect("POST /subjects/o/versions "+body(invalid), id(2))
	c.expect("POST /subjects/o/versions "+body(hyphen), code(42201), "namespace")
	c.expect("POST /subjects/h/versions "+body(hyphen), id(3))
}

func testLookups(c client) {
	c.expect("POST /subjects/o/versions "+body(order1), id(1))
	c.expect("POST /subjects/o/versions "+body(order1, `"version":2`), id(2))
	c.expect("POST /subjects/o "+body(order1), id(1))
	c.expect("GET /schemas/ids/1", `"deleted":false`)
	c.expect("DELETE /subjects/o/versions/1", "=1")
	c.expect("GET /schemas/ids/1", `"deleted":true`)

	bill := func(address, team string) string {
		return `{"type":"record","name":"Bill","fields":[{"name":"to","type":` + address + `}],"team":` + team + `}`
	}
	c.expect("POST /subjects/a/versions "+body(address), id(3))
	c.expect("POST /subjects/b/versions "+body(bill(`"Address"`, `{"a":1,"b":2}`), refersTo("a", 1)), id(4))
	c.expect("POST /subjects/b?normalize=true "+body(bill(address, `{"b":2,"a":1}`)), id(4))
	c.expect("POST /subjects/b "+body(bill(address, `{"b":2,"a":1}`)), code(40403))
}

func testNothingIsIgnored(c client) {
	c.expect("POST /subjects/o/versions "+body(order1), id(1))
	for _, request := range []string{
		"DELETE /subjects/o?permanent=1", "DELETE /subjects/o?dryRun=true", "GET /subjects?subjectprefix=x", "GET /schemas/ids/1?format=yaml",
		"GET /schemas/ids/1?referenceFormat=full", "GET /schemas?resourceType=topic", "GET /subjects/o/metadata?key=a",
	} {
		c.expect(request, code(400))
	}
	c.expect("GET /subjects?deleted=False&deleted_only=false&format=&nocache=17", `=["o"]`)
	for _, config := range []string{`"compatability":"NONE"`, `"aliasForDeks":"x"`, `"compatibilityPolicy":"LOGICAL"`} {
		c.expect("PUT /config {"+config+"}", code(422))
	}
	c.expect(`PUT /config {"validateRules":true,"future":null}`, "200")
	for _, empty := range []string{`{"mode":null}`, `{}`} {
		c.expect(`PUT /mode {"mode":"READONLY"}`, "200")
		c.expect("PUT /mode "+empty, "={}")
		c.expect("GET /mode", "READWRITE")
	}
}

func testReservedFields(c client) {
	const reserved = `"metadata":{"properties":{"confluent:reserved":"note, old"}}`
	c.expect(`PUT /config {"validateFields":true,"compatibility":"NONE"}`, "200")
	c.expect("POST /subjects/o/versions "+body(order1, reserved), id(1))
	c.expect("POST /subjects/o/versions "+body(order2), code(40901), "note")
	c.expect("POST /subjects/o/versions "+body(order3, `"metadata":{"properties":{"confluent:reserved":"note"}}`), code(40901), "old")
	c.expect("POST /subjects/o/versions "+body(order3), id(2))
	c.expect("POST /subjects/p/versions "+body(`syntax = "proto3"; message M { int32 old = 1; }`, protobuf, reserved), code(40901))
	c.expect("POST /subjects/j/versions "+body(`{"properties":{"old":{}}}`, `"schemaType":"JSON"`, reserved), code(40901))
}

func testFoundTags(c client) {
	tagged := strings.Replace(order1, `"int"`, `"int","confluent:tags":["PII"]`, 1)
	c.expect("POST /subjects/o/versions "+body(tagged), id(1))
	c.expect("GET /schemas/ids/1?findTags=PII", `"schemaTags":[{"schemaEntity":{"entityPath":"Order.id","entityType":"sr_field"},"tags":["PII"]}]`)
	c.expect("GET /schemas/ids/1?findTags=other", id(1), "!schemaTags")
	c.expect("POST /subjects/o/versions "+body(order2, `"propagateSchemaTags":true`), id(2), "PII", "note")
	c.expect("POST /subjects/o/versions "+body(order2, `"propagateSchemaTags":true`), id(2))
	c.expect("POST /subjects/j/versions "+body(`{"confluent:tags":["PII"]}`, `"schemaType":"JSON"`), id(3))
	c.expect("GET /schemas/ids/3?findTags=*", code(42205))
}

// The schemas are those that JsonSchemaConverter derives from a table, before and after a nullable column is added.
func testAddedColumns(c client) {
	table := func(more string) string {
		return body(`{"type":"object","properties":{"id":{"type":"integer","connect.index":0}`+more+`}}`, `"schemaType":"JSON"`)
	}
	const note = `,"note":{"connect.index":1,"oneOf":[{"type":"null"},{"type":"string"}]}`
	c.expect("POST /subjects/t/versions "+table(""), id(1))
	c.expect(`PUT /config/t {"compatibilityPolicy":"STRICT"}`, "200")
	c.expect("POST /subjects/t/versions "+table(note), code(40901))
	c.expect(`PUT /config/t {"compatibilityPolicy":null}`, "200")
	c.expect("POST /subjects/t/versions "+table(note), id(2))
	c.expect("POST /subjects/t/versions "+table(strings.Replace(note, "string", "boolean", 1)), code(40901))
}
