package services

import (
	"strings"
)

const protobufType = `"schemaType":"PROTOBUF"`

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

func testMaps(c registryClient) {
	c.expect("POST /subjects/e/versions "+schemaBody(eventWritten, protobufType), hasID(1), "!map_entry")
	c.expect("POST /subjects/e/versions "+schemaBody(eventDynamic, protobufType), hasID(1))
	c.expect("POST /subjects/e/versions "+schemaBody(eventStored, protobufType), hasID(1))
	c.expect("POST /subjects/e/versions?normalize=true "+schemaBody(eventGenerated, protobufType), hasID(1))
	c.expect("POST /subjects/e "+schemaBody(eventGenerated, protobufType), hasID(1))
	c.expect("POST /subjects/other/versions "+schemaBody(eventDynamic, protobufType), hasID(1))

	// This client counts the entry type, so it needs a text that has it.
	c.expect("POST /subjects/e/versions "+schemaBody(eventGenerated, protobufType), hasID(2), "map_entry")
	c.expect("POST /subjects/e "+schemaBody(eventGenerated, protobufType), hasID(2))
	c.expect("POST /subjects/e/versions "+schemaBody(eventWritten, protobufType), hasID(1))
	c.expect("POST /subjects/new/versions "+schemaBody(strings.ReplaceAll(eventStored, "Event", "New"), protobufType), hasID(3), "map_entry")
}

func testStoredMaps(c registryClient) {
	c.expect(`PUT /mode/e {"mode":"IMPORT"}`, "200")
	c.expect("POST /subjects/e/versions "+schemaBody(eventStored, protobufType, `"id":7`), hasID(7))
	c.expect("DELETE /mode/e", "200")
	for _, form := range []string{eventWritten, eventGenerated, eventStored} {
		for _, path := range []string{"e", "e/versions", "e/versions?normalize=true", "other/versions"} {
			c.expect("POST /subjects/"+path+" "+schemaBody(form, protobufType), hasID(7))
		}
	}
	c.expect("GET /schemas/ids/7/schema", "="+eventStored)
}

func testNewSchemas(c registryClient) {
	invalid := strings.Replace(order2, `["null","string"]`, `"string"`, 1)
	hyphen := avroRecord("my-shop.Order", "id:int")
	c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
	c.expect("POST /subjects/o/versions "+schemaBody(invalid), errorCode(42201), "note", "validateNewSchemas")
	c.expect("POST /compatibility/subjects/o/versions?verbose=true "+schemaBody(invalid), `"is_compatible":false`, "note")
	c.expect(`PUT /config/o {"validateNewSchemas":false}`, "200")
	c.expect("POST /subjects/o/versions "+schemaBody(invalid), hasID(2))
	c.expect(`PUT /config/o {"validateNewSchemas":true}`, "200")
	c.expect("POST /subjects/o/versions "+schemaBody(invalid), hasID(2))
	c.expect("POST /subjects/o/versions "+schemaBody(hyphen), errorCode(42201), "namespace")
	c.expect("POST /subjects/h/versions "+schemaBody(hyphen), hasID(3))
}

func testLookups(c registryClient) {
	c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
	c.expect("POST /subjects/o/versions "+schemaBody(order1, `"version":2`), hasID(2))
	c.expect("POST /subjects/o "+schemaBody(order1), hasID(1))
	c.expect("GET /schemas/ids/1", `"deleted":false`)
	c.expect("DELETE /subjects/o/versions/1", "=1")
	c.expect("GET /schemas/ids/1", `"deleted":true`)

	bill := func(address, team string) string {
		return `{"type":"record","name":"Bill","fields":[{"name":"to","type":` + address + `}],"team":` + team + `}`
	}
	c.expect("POST /subjects/a/versions "+schemaBody(addressSchema), hasID(3))
	c.expect("POST /subjects/b/versions "+schemaBody(bill(`"Address"`, `{"a":1,"b":2}`), refersTo("a", 1)), hasID(4))
	c.expect("POST /subjects/b?normalize=true "+schemaBody(bill(addressSchema, `{"b":2,"a":1}`)), hasID(4))
	c.expect("POST /subjects/b "+schemaBody(bill(addressSchema, `{"b":2,"a":1}`)), errorCode(40403))
}

func testNothingIsIgnored(c registryClient) {
	c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
	for _, request := range []string{
		"DELETE /subjects/o?permanent=1", "DELETE /subjects/o?dryRun=true", "GET /subjects?subjectprefix=x", "GET /schemas/ids/1?format=yaml",
		"GET /schemas/ids/1?referenceFormat=full", "GET /schemas?resourceType=topic", "GET /subjects/o/metadata?key=a",
	} {
		c.expect(request, errorCode(400))
	}
	c.expect("GET /subjects?deleted=False&deleted_only=false&format=&nocache=17", `=["o"]`)
	for _, config := range []string{`"compatability":"NONE"`, `"aliasForDeks":"x"`, `"compatibilityPolicy":"LOGICAL"`} {
		c.expect("PUT /config {"+config+"}", errorCode(422))
	}
	c.expect(`PUT /config {"validateRules":true,"future":null}`, "200")
	for _, empty := range []string{`{"mode":null}`, `{}`} {
		c.expect(`PUT /mode {"mode":"READONLY"}`, "200")
		c.expect("PUT /mode "+empty, "={}")
		c.expect("GET /mode", "READWRITE")
	}
}

func testReservedFields(c registryClient) {
	const reserved = `"metadata":{"properties":{"confluent:reserved":"note, old"}}`
	c.expect(`PUT /config {"validateFields":true,"compatibility":"NONE"}`, "200")
	c.expect("POST /subjects/o/versions "+schemaBody(order1, reserved), hasID(1))
	c.expect("POST /subjects/o/versions "+schemaBody(order2), errorCode(40901), "note")
	c.expect("POST /subjects/o/versions "+schemaBody(order3, `"metadata":{"properties":{"confluent:reserved":"note"}}`), errorCode(40901), "old")
	c.expect("POST /subjects/o/versions "+schemaBody(order3), hasID(2))
	c.expect("POST /subjects/p/versions "+schemaBody(`syntax = "proto3"; message M { int32 old = 1; }`, protobufType, reserved), errorCode(40901))
	c.expect("POST /subjects/j/versions "+schemaBody(`{"properties":{"old":{}}}`, `"schemaType":"JSON"`, reserved), errorCode(40901))
}

func testFoundTags(c registryClient) {
	tagged := strings.Replace(order1, `"int"`, `"int","confluent:tags":["PII"]`, 1)
	c.expect("POST /subjects/o/versions "+schemaBody(tagged), hasID(1))
	c.expect("GET /schemas/ids/1?findTags=PII", `"schemaTags":[{"schemaEntity":{"entityPath":"Order.id","entityType":"sr_field"},"tags":["PII"]}]`)
	c.expect("GET /schemas/ids/1?findTags=other", hasID(1), "!schemaTags")
	c.expect("POST /subjects/o/versions "+schemaBody(order2, `"propagateSchemaTags":true`), hasID(2), "PII", "note")
	c.expect("POST /subjects/o/versions "+schemaBody(order2, `"propagateSchemaTags":true`), hasID(2))
	c.expect("POST /subjects/j/versions "+schemaBody(`{"confluent:tags":["PII"]}`, `"schemaType":"JSON"`), hasID(3))
	c.expect("GET /schemas/ids/3?findTags=*", errorCode(42205))
}

// The schemas are those that JsonSchemaConverter derives from a table, before and after a nullable column is added.
func testAddedColumns(c registryClient) {
	table := func(more string) string {
		return schemaBody(`{"type":"object","properties":{"id":{"type":"integer","connect.index":0}`+more+`}}`, `"schemaType":"JSON"`)
	}
	const note = `,"note":{"connect.index":1,"oneOf":[{"type":"null"},{"type":"string"}]}`
	c.expect("POST /subjects/t/versions "+table(""), hasID(1))
	c.expect(`PUT /config/t {"compatibilityPolicy":"STRICT"}`, "200")
	c.expect("POST /subjects/t/versions "+table(note), errorCode(40901))
	c.expect(`PUT /config/t {"compatibilityPolicy":null}`, "200")
	c.expect("POST /subjects/t/versions "+table(note), hasID(2))
	c.expect("POST /subjects/t/versions "+table(strings.Replace(note, "string", "boolean", 1)), errorCode(40901))
}
