package services

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

var (
	order1        = avroRecord("Order", "id:int")
	order2        = avroRecord("Order", "id:int", "note:string?")
	order3        = avroRecord("Order", "id:int", "total:long")
	addressSchema = avroRecord("Address", "city:string")
)

func TestRegistryAPI(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(registryClient){
		"register": testRegister, "levels": testLevels, "references": testReferences, "delete": testDelete, "modes": testModes,
		"contexts": testContexts, "config": testConfig, "metadata": testMetadata, "formats": testFormats, "tags": testTags, "bad-input": testBadInput,
		"policy": testPolicy, "maps": testMaps, "stored-maps": testStoredMaps, "new-schemas": testNewSchemas, "lookups": testLookups,
		"ignored": testNothingIsIgnored, "reserved": testReservedFields, "found-tags": testFoundTags, "columns": testAddedColumns,
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				_, c := startPlain(t, testcluster.Start(t), name)
				test(c)
			})
		})
	}
}

func testRegister(c registryClient) {
	c.expect("GET /", "={}")
	c.expect("GET /subjects", "=[]")
	c.expect("GET /v1/metadata/id", `"schema-registry-cluster":"register"`, `!"kafka-cluster":""`)
	c.expect("POST /subjects/o-value/versions "+schemaBody(order1, `"subject":"other"`, `"id":-1`, `"unknown":[1]`, `"references":null`), hasID(1), `"version":1`)
	c.expect("POST //subjects/o-value/versions/ \ufeff"+schemaBody("\ufeff"+strings.ReplaceAll(order1, ",", ",\r\n")), hasID(1))
	c.expect("POST /subjects/o-value/versions "+schemaBody(order2, `"schemaType":"AVRO"`), hasID(2), `"version":2`)
	c.expect("POST /subjects/a%2Fb%20c/versions "+schemaBody(order2), hasID(2), `"version":1`)
	c.expect("GET /subjects", `=["a/b c","o-value"]`)
	c.expect("GET /subjects?offset=1&limit=5", `=["o-value"]`)
	c.expect("GET /subjects?subjectPrefix=a", `=["a/b c"]`)
	c.expect("GET /subjects/o-value/versions", "=[1,2]")
	c.expect("GET /subjects/o-value/versions/latest", hasID(2), "!schemaType")
	c.expect("GET /subjects/o-value/versions/1/schema", "="+order1)
	c.expect("GET /schemas/ids/1/schema", "="+order1)
	c.expect("GET /schemas/ids/1?fetchMaxId=true", `"maxId":2`)
	c.expect("GET /schemas/ids/2/subjects", `=["a/b c","o-value"]`)
	c.expect("GET /schemas/ids/2/versions?limit=1", `=[{"subject":"a/b c","version":1}]`)
	c.expect("GET /schemas?latestOnly=true&subjectPrefix=o", hasID(2), "!"+hasID(1))
	c.expect("POST /subjects/o-value "+schemaBody(order1), hasID(1), `"subject":"o-value"`)
	c.expect("POST /subjects/o-value "+schemaBody(order3), errorCode(40403))
	c.expect("POST /subjects/none "+schemaBody(order1), errorCode(40401))
	c.expect("GET /subjects/o-value/versions/3", errorCode(40402))
	c.expect("GET /schemas/ids/3", errorCode(40403))

	// The GUID of a schema without references and metadata is the MD5 of its text.
	c.expect("POST /subjects/s/versions "+schemaBody(`"string"`), `"guid":"095d71cf-1255-6b9d-5e33-0ad575b3df5d"`)
	c.expect("GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d", hasID(3))
	c.expect("GET /schemas/guids/095d71cf12556b9d5e330ad575b3df5d/ids", `=[{"context":".","id":3}]`)
}

func testLevels(c registryClient) {
	// The second version has lost a field with a default, so only transitive levels look at that field.
	first, second := avroRecord("R", "id:int", "a:int?"), avroRecord("R", "id:int")
	for level, accepted := range map[string]string{
		"NONE": "add drop retype", "BACKWARD": "drop retype", "FORWARD": "add retype", "FULL": "retype",
		"BACKWARD_TRANSITIVE": "drop", "FORWARD_TRANSITIVE": "add", "FULL_TRANSITIVE": "",
	} {
		c.expect(fmt.Sprintf(`PUT /config/%s {"compatibility":%q}`, level, strings.ToLower(level)), fmt.Sprintf(`={"compatibility":%q}`, level))
		c.expect("POST /subjects/"+level+"/versions "+schemaBody(first), hasID(1))
		c.expect("POST /subjects/"+level+"/versions "+schemaBody(second), hasID(2))
		for change, text := range map[string]string{"add": avroRecord("R", "id:int", "b:int"), "drop": avroRecord("R"), "retype": avroRecord("R", "id:int", "a:string?")} {
			c.expect("POST /compatibility/subjects/"+level+"/versions "+schemaBody(text), fmt.Sprintf(`={"is_compatible":%t}`, strings.Contains(accepted, change)))
		}
	}
	c.expect("POST /subjects/o/versions "+schemaBody(order1), "200")
	c.expect("POST /subjects/o/versions "+schemaBody(order3), errorCode(40901), "total", "READER_FIELD_MISSING_DEFAULT_VALUE", "oldSchemaVersion: 1", "!{reader}")
	c.expect("POST /compatibility/subjects/o/versions/1?verbose=true "+schemaBody(order3), `"is_compatible":false`, "total")
	c.expect("POST /compatibility/subjects/o/versions/latest?verbose=true "+schemaBody(order2), `={"is_compatible":true,"messages":[]}`)
	c.expect("POST /compatibility/subjects/o/versions/latest?verbose=true "+schemaBody("{"), `"is_compatible":false`, "Invalid schema")
	c.expect("POST /compatibility/subjects/o/versions/2 "+schemaBody(order2), errorCode(40402))
	c.expect("POST /compatibility/subjects/new/versions/latest "+schemaBody(order2), `={"is_compatible":true}`)
	c.expect("POST /subjects/o/versions "+schemaBody(`{}`, `"schemaType":"JSON"`), errorCode(40901), "different schema type")
	c.expect("POST /subjects/o/versions?force=true "+schemaBody(order3), `"version":2`)
}

func testPolicy(c registryClient) {
	object := func(fields string) string { return schemaBody(`{"type":"object"`+fields+`}`, `"schemaType":"JSON"`) }
	optional := `,"properties":{"a":{"type":"string"}}`
	c.expect("POST /subjects/j/versions "+object(""), hasID(1))
	c.expect("POST /subjects/j/versions "+object(optional), errorCode(40901), "OPEN_CONTENT_MODEL")
	c.expect(`PUT /config {"compatibility":"FULL","compatibilityPolicy":"lenient"}`, `"compatibilityPolicy":"LENIENT"`)
	c.expect("POST /subjects/j/versions "+object(optional+`,"required":["a"]`), errorCode(40901))
	c.expect("POST /subjects/j/versions "+object(optional), hasID(2))
	without := "POST /compatibility/subjects/j/versions " + object("")
	c.expect(without, `={"is_compatible":true}`)
	c.expect(`PUT /config/j {"compatibilityPolicy":"STRICT"}`, "200")
	c.expect(without, `={"is_compatible":false}`)
	c.expect("POST /subjects/o/versions "+schemaBody(order1), "200")
	c.expect("POST /subjects/o/versions "+schemaBody(order3), errorCode(40901))
}

func refersTo(subject string, version int) string {
	return fmt.Sprintf(`"references":[{"name":"Address","subject":%q,"version":%d}]`, subject, version)
}

func testReferences(c registryClient) {
	customer := avroRecord("Customer", "home:Address")
	c.expect("POST /subjects/c/versions "+schemaBody(customer), errorCode(42201), "Address")
	c.expect("POST /subjects/c/versions "+schemaBody(customer, refersTo("a", 1)), errorCode(42201), "a version 1")
	c.expect("POST /subjects/a/versions "+schemaBody(addressSchema), hasID(1))
	c.expect("POST /subjects/c/versions "+schemaBody(customer, refersTo("a", -1)), hasID(2), refersTo("a", 1))
	c.expect("POST /subjects/c "+schemaBody(customer, refersTo("a", 1)), hasID(2))
	inlined := strings.Replace(customer, `"Address"`, addressSchema, 1)
	c.expect("GET /schemas/ids/2/schema?format=resolved", "="+inlined)
	c.expect("POST /subjects/c/versions "+schemaBody(inlined), hasID(2))
	c.expect("GET /subjects/a/versions/1/referencedby", "=[2]")
	c.expect("DELETE /subjects/a", errorCode(42206))
	c.expect("DELETE /subjects/a/versions/1", errorCode(42206))
	c.expect("DELETE /subjects/c", "=[1]")
	c.expect("GET /subjects/a/versions/1/referencedby", "=[]")
	c.expect("DELETE /subjects/a", "=[1]")
	c.expect("POST /subjects/d/versions "+schemaBody(customer, refersTo("a", 1)), errorCode(42201), "deleted")
	c.expect("DELETE /subjects/a?permanent=true", errorCode(42206))
	c.expect("DELETE /subjects/c?permanent=true", "=[1]")
	c.expect("DELETE /subjects/a?permanent=true", "=[1]")
}

func testDelete(c registryClient) {
	c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
	c.expect("POST /subjects/o/versions "+schemaBody(order2), hasID(2))
	c.expect("DELETE /subjects/o/versions/2?permanent=true", errorCode(40407))
	c.expect("DELETE /subjects/o/versions/latest", "=2")
	c.expect("DELETE /subjects/o/versions/2", errorCode(40406))
	c.expect("GET /subjects/o/versions/latest", hasID(1))
	c.expect("GET /subjects/o/versions/2", errorCode(40402))
	c.expect("GET /subjects/o/versions/2?deleted=true", hasID(2), `"deleted":true`)
	c.expect("GET /schemas/ids/2", hasID(2))
	c.expect("GET /subjects/o/versions?deletedAsNegative=true", "=[1,-2]")
	c.expect("GET /subjects/o/versions?deletedOnly=true", "=[2]")
	c.expect("POST /subjects/o "+schemaBody(order2), errorCode(40403))
	c.expect("POST /subjects/o?deleted=true "+schemaBody(order2), hasID(2))
	c.expect("POST /subjects/o/versions "+schemaBody(order2), hasID(2), `"version":3`)
	c.expect("GET /subjects/o/versions?deleted=true", "=[1,3]")
	c.expect(`PUT /config/o {"compatibility":"NONE"}`, "200")
	c.expect("DELETE /subjects/o?permanent=true", errorCode(40405))
	c.expect("DELETE /subjects/o", "=[1,3]")
	c.expect("DELETE /subjects/o", errorCode(40404))
	c.expect("GET /subjects", "=[]")
	c.expect("GET /subjects?deletedOnly=true", `=["o"]`)
	c.expect("DELETE /subjects/o?permanent=true", "=[1,3]")
	c.expect("DELETE /subjects/o", errorCode(40401))
	c.expect("GET /config/o", errorCode(40408))
	c.expect("GET /schemas/ids/2", errorCode(40403))
	c.expect("POST /subjects/o/versions "+schemaBody(order2), hasID(3), `"version":1`)
}

func testModes(c registryClient) {
	c.expect("GET /mode", `={"mode":"READWRITE"}`)
	c.expect("GET /mode/o", errorCode(40409))
	c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
	c.expect("POST /subjects/o/versions "+schemaBody(order2, `"id":7`), errorCode(42205))
	c.expect(`PUT /mode/o {"mode":"readonly"}`, `={"mode":"READONLY"}`)
	c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
	for _, change := range []string{"POST /subjects/o/versions " + schemaBody(order2), "DELETE /subjects/o", `PUT /config/o {"normalize":true}`} {
		c.expect(change, errorCode(42205))
	}
	c.expect(`PUT /mode/o {"mode":"READWRITE"}`, "200")
	c.expect(`PUT /mode {"mode":"READONLY_OVERRIDE"}`, "200")
	c.expect("POST /subjects/o/versions "+schemaBody(order2), errorCode(42205))
	c.expect("DELETE /mode?recursive=true", `={"mode":"READONLY_OVERRIDE"}`)
	c.expect("DELETE /mode/o", errorCode(40401))

	c.expect(`PUT /mode {"mode":"IMPORT"}`, errorCode(42205))
	c.expect(`PUT /mode?force=true {"mode":"IMPORT"}`, "200")
	spaced := strings.ReplaceAll(order3, ",", ", ")
	c.expect("POST /subjects/o/versions "+schemaBody(spaced), errorCode(42205))
	c.expect("POST /subjects/o/versions "+schemaBody(spaced, `"id":1`), errorCode(42205), "another schema")
	c.expect("POST /subjects/o/versions "+schemaBody(spaced, `"id":40`, `"version":1`), errorCode(42205), "already has the id 1")
	c.expect("POST /subjects/o/versions "+schemaBody(spaced, `"id":40`, `"version":5`), hasID(40), `"version":5`)
	c.expect("POST /subjects/o/versions "+schemaBody(order3, `"id":40`, `"version":5`), hasID(40))
	c.expect("GET /schemas/ids/40/schema", "="+spaced)
	c.expect("POST /subjects/:.full:o/versions "+schemaBody(order1, `"id":5`), errorCode(42205)) // contexts do not inherit from the default one
	c.expect("DELETE /mode", "200")
	c.expect("POST /subjects/p/versions "+schemaBody(order3), hasID(40))
	c.expect("POST /subjects/q/versions "+schemaBody(addressSchema), hasID(41))

	c.expect(`PUT /mode/:.full: {"mode":"IMPORT"}`, "200")
	c.expect("POST /subjects/:.full:o/versions "+schemaBody(order1, `"id":2147483647`, `"version":2147483647`), "200")
	c.expect("DELETE /mode/:.full:", "200")
	c.expect("POST /subjects/:.full:o/versions "+schemaBody(order2), errorCode(42205), "highest version")
	c.expect("POST /subjects/:.full:p/versions "+schemaBody(order2), errorCode(42205), "highest id")
}

func testContexts(c registryClient) {
	c.expect("POST /subjects/:.:o/versions "+schemaBody(order1), hasID(1), `"subject":"o"`)
	c.expect("POST /subjects/:.dev:a/versions "+schemaBody(addressSchema), hasID(1))
	c.expect("POST /contexts/dev/subjects/c/versions "+schemaBody(avroRecord("C", "home:Address"), refersTo("a", 1)), hasID(2), `"subject":":.dev:c"`)
	c.expect("GET /contexts", `=[".",".dev"]`)
	c.expect("GET /subjects", `=[":.dev:a",":.dev:c","o"]`)
	c.expect("GET /subjects?subjectPrefix=", `=["o"]`)
	c.expect("GET /contexts/.dev/subjects", `=[":.dev:a",":.dev:c"]`)
	c.expect("GET /schemas/ids/1", "Order")
	c.expect("GET /schemas/ids/2", errorCode(40403))
	for _, path := range []string{"/contexts/.dev/schemas/ids/1", "/schemas/ids/1?subject=:.dev:", "/schemas/ids/1?subject=a", "/subjects/a/versions/1"} {
		c.expect("GET "+path, "Address")
	}
	c.expect("GET /subjects/:.dev:c/versions/1?referenceFormat=qualified", refersTo(":.dev:a", 1))
	c.expect(`PUT /contexts/.dev/config {"compatibility":"NONE"}`, "200")
	c.expect(`PUT /config/:.__GLOBAL: {"compatibility":"FULL"}`, "200")
	c.expect("GET /config/:.dev:a?defaultToGlobal=true", "NONE")
	c.expect("GET /config/o?defaultToGlobal=true", "FULL")
	c.expect("DELETE /contexts/.dev", errorCode(42211))
	for _, subject := range []string{"c", "c?permanent=true", "a", "a?permanent=true"} {
		c.expect("DELETE /contexts/.dev/subjects/"+subject, "=[1]")
	}
	c.expect("DELETE /contexts/:.dev:", "204")
	c.expect("GET /contexts", `=["."]`)
	c.expect("POST /subjects/:.dev:a/versions "+schemaBody(order1), hasID(3))
}

func testConfig(c registryClient) {
	c.expect("GET /config", `={"compatibilityLevel":"BACKWARD"}`)
	c.expect(`PUT /config {"compatibility":"FULL"}`, `={"compatibility":"FULL"}`)
	c.expect(`PUT /config {"normalize":true}`, `={"compatibility":"FULL","normalize":true}`)
	c.expect("POST /subjects/n/versions "+schemaBody(`{"type":"string","b":1,"a":2}`), hasID(1))
	c.expect("POST /subjects/n/versions "+schemaBody(`{"type":"string","a":2,"b":1}`), hasID(1))
	c.expect(`PUT /config {"normalize":null}`, `={"compatibility":"FULL"}`)
	c.expect("POST /subjects/n "+schemaBody(`{"type":"string","b":1,"a":2}`), errorCode(40403))
	c.expect("POST /subjects/n?normalize=true "+schemaBody(`{"type":"string","b":1,"a":2}`), hasID(1))
	c.expect("DELETE /config", `={"compatibilityLevel":"FULL"}`)
	c.expect("DELETE /config/n", errorCode(40401))

	c.expect(`PUT /config/nick {"alias":"n"}`, `={"alias":"n"}`)
	c.expect("GET /subjects/nick/versions/1", `"subject":"n"`)
	c.expect("GET /schemas?subjectPrefix=nick&aliases=true", `"subject":"n"`, `"aliases":["nick"]`)

	major := func(n int) string { return fmt.Sprintf(`"metadata":{"properties":{"major":"%d"}}`, n) }
	c.expect(`PUT /config/g {"compatibilityGroup":"major"}`, "200")
	c.expect("POST /subjects/g/versions "+schemaBody(order1, major(1)), `"version":1`)
	c.expect("POST /subjects/g/versions "+schemaBody(order3, major(1)), errorCode(40901))
	c.expect("POST /subjects/g/versions "+schemaBody(order3, major(2)), `"version":2`)
	c.expect("GET /subjects/g/metadata?key=major&value=1", `"version":1`)
	c.expect("GET /subjects/g/metadata?key=major&value=3", errorCode(40403))
}

func testMetadata(c registryClient) {
	c.expect(`PUT /config/o {"defaultMetadata":{"properties":{"a":"default","b":"default"}},"overrideMetadata":{"properties":{"c":"override"}},`+
		`"defaultRuleSet":{"domainRules":[{"name":"r","type":"CEL","expr":"true"}]}}`, "200")
	merged := `"properties":{"a":"default","b":"own","c":"override"}`
	first := schemaBody(order1, `"metadata":{"properties":{"b":"own","c":"own"}}`)
	c.expect("POST /subjects/o/versions "+first, hasID(1), merged, `"name":"r","kind":"TRANSFORM"`)
	c.expect("POST /subjects/o/versions "+first, hasID(1))
	c.expect("POST /subjects/o "+schemaBody(order1), hasID(1))
	c.expect("POST /subjects/o/versions "+schemaBody(order2), hasID(2), merged)
	c.expect(`POST /subjects/o/versions {"metadata":{"properties":{"b":"new"}}}`, hasID(3), "note", `"b":"new"`)
	c.expect("GET /schemas?ruleType=CEL&limit=1", hasID(1))
	c.expect("GET /schemas?ruleType=JSONATA", "=[]")

	c.expect("POST /subjects/v/versions "+schemaBody(order1), `"version":1`)
	c.expect("POST /subjects/v/versions "+schemaBody(order2), `"version":2`)
	c.expect("POST /subjects/v/versions "+schemaBody(order1, `"version":9`), errorCode(42201))
	for range 2 { // going back to an earlier schema needs a new version
		c.expect("POST /subjects/v/versions "+schemaBody(order1, `"version":-1`), `"version":3`, `"confluent:version":"3"`)
	}
}

func testFormats(c registryClient) {
	const proto, jsonSchema = `"schemaType":"PROTOBUF"`, `"schemaType":"JSON"`
	c.expect("POST /subjects/p/versions "+schemaBody(`syntax = "proto3"; message M { int32 a = 1; }`, proto), hasID(1), proto)
	c.expect("POST /subjects/p/versions "+schemaBody("syntax = \"proto3\";\r\n// A comment.\r\nmessage M {\r\n int32 a = 1;\r\n}", proto), hasID(1))
	c.expect("POST /subjects/p/versions "+schemaBody(`syntax = "proto3"; message M { string a = 1; }`, proto), errorCode(40901))
	serialized := strings.TrimPrefix(c.do("GET /schemas/ids/1/schema?format=serialized"), "200 ")
	c.expect("GET /schemas/ids/1?format=serialized", "!message")
	c.expect("POST /subjects/p "+schemaBody(serialized, proto), hasID(1))
	// Equal text in two formats has one GUID, and must still have two ids.
	c.expect("POST /subjects/a/versions "+schemaBody(`{"type":"string","x":1}`), hasID(2))
	c.expect("POST /subjects/j/versions "+schemaBody(`{"type":"string","x":1}`, jsonSchema), hasID(3))
	c.expect("POST /subjects/k/versions "+schemaBody(`{"$ref":"Address"}`, jsonSchema, refersTo("a", 1)), errorCode(42201), "has the type AVRO")
	c.expect("POST /subjects/k/versions "+schemaBody(`{"$ref":"Address"}`, jsonSchema, refersTo("j", 1)), hasID(4))
}

func testTags(c registryClient) {
	tags := func(field, path, kind string) string {
		return fmt.Sprintf(`%q:[{"schemaEntity":{"entityPath":%q,"entityType":%q},"tags":["PII"]}]`, field, path, kind)
	}
	c.expect("POST /subjects/o/versions "+schemaBody(`{"type":"record","name":"C","namespace":"x","fields":[{"name":"home","type":["null",`+addressSchema+`]}]}`), hasID(1))
	c.expect(`POST /subjects/o/versions/1/tags {`+tags("tagsToAdd", "x.Address.none", "sr_field")+`}`, errorCode(42201), "x.Address.none")
	add := `POST /subjects/o/versions/1/tags {"newVersion":2,"rulesToMerge":{"domainRules":[{"name":"r","type":"CEL"}]},` + tags("tagsToAdd", "x.Address.city", "sr_field") + `}`
	c.expect(add, hasID(2), `\"string\",\"confluent:tags\":[\"PII\"]`, `"name":"r"`, `"confluent:version":"2"`)
	c.expect(add, hasID(2))
	c.expect(`POST /subjects/o/versions/latest/tags {"rulesToRemove":["r"],`+tags("tagsToRemove", ".x.Address.city", "sr_field")+`}`, hasID(3), "!PII", `!"name":"r"`)
	c.expect("POST /subjects/p/versions "+schemaBody(order1, tags("schemaTagsToAdd", "Order", "sr_record")), `],\"confluent:tags\":[\"PII\"]`)
	c.expect("POST /subjects/j/versions "+schemaBody(`{}`, `"schemaType":"JSON"`, tags("schemaTagsToAdd", "object", "sr_record")), errorCode(42205))

	many := strings.Replace(tags("schemaTagsToAdd", "Order", "sr_record"), `"PII"`, strings.Repeat(`"PII",`, 1000)+`"PII"`, 1)
	c.expect("POST /subjects/q/versions "+schemaBody(order1, many), errorCode(42201), "the limit is 1000")
	long := strings.Repeat("N", 2000) // the path of each field would repeat it
	c.expect("POST /subjects/q/versions "+schemaBody(avroRecord(long, "id:int"), tags("schemaTagsToAdd", long+".id", "sr_field")), errorCode(42201), "1024 bytes")
}

func testBadInput(c registryClient) {
	const register = "POST /subjects/s/versions "
	for request, want := range map[string]int{
		register: 422, register + "null": 422, register + "{": 400, register + "[]": 400, register + `{"schema":{"type":"string"}}`: 400,
		register + "{}": 42201, register + schemaBody("{"): 42201, register + schemaBody(order1, `"schemaType":"XML"`): 42201,
		register + schemaBody(order1, `"references":[null]`): 42201, register + schemaBody(order1, `"version":-7`): 42202,
		register + schemaBody(order1, `"id":99999999999`): 42201, register + schemaBody(order1, `"version":1.5`): 400,
		register + schemaBody(order1, `"ruleSet":{"domainRules":[null]}`): 42210, register + schemaBody(strings.Repeat("[", 100_000)): 42201,
		register + schemaBody(strings.Repeat(" ", schema.TextBytesMax)+order1):            42209,
		"POST /subjects/" + strings.Repeat("s", 2000) + "/versions " + schemaBody(order1): 42208,
		"POST /subjects/a%00b/versions " + schemaBody(order1):                             42208,
		"POST /subjects/%ff/versions " + schemaBody(order1):                               42208,
		"POST /subjects/:.c:/versions " + schemaBody(order1):                              42208,
		"POST /subjects/:*:s/versions " + schemaBody(order1):                              42208,
		`PUT /config {"compatibility":"SIDEWAYS"}`:                                        42203, `PUT /config {"normalize":"yes"}`: 400, `PUT /config 7`: 400,
		`PUT /mode {"mode":"x"}`: 42204, `PUT /mode/s {"mode":"FORWARD"}`: 42204,
		"GET /subjects/s/versions/0": 42202, "GET /subjects/s/versions/99999999999": 42202, "GET /schemas/ids/x": 40403, "GET /schemas/guids/x": 40403,
		"GET /subjects?offset=-1": 400, "GET /schemas?limit=x": 400, "GET /contexts/a:b/subjects": 400, "GET /associations": 404, "PATCH /config": 405,
	} {
		c.expect(request, errorCode(want))
	}
	c.expect("GET /subjects?deleted=true", "=[]")
}
