package protoschema

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

const valuesProto = proto3 + `package p;
	import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
	import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
	message Scalars { int64 order_id = 1; uint64 big = 2; float f = 3; string s = 4; bytes b = 5; bool on = 6; E e = 7; optional int32 o = 8; }
	message Nested { Nested next = 1; repeated sint32 list = 2; map<int32, string> m = 3; oneof c { string x = 4; int32 y = 5; } message In {} }
	message Known { google.protobuf.Timestamp at = 1; google.protobuf.Int64Value n = 2; google.protobuf.Value v = 3; google.protobuf.Any any = 4; }
	enum E { ZERO = 0; ONE = 1; }`

func TestJSONRoundTrip(t *testing.T) {
	s := mustParse(t, valuesProto)
	for _, c := range []struct{ message, in, want string }{
		{"", `{}`, `{"order_id":0,"big":0,"f":0,"s":"","b":"","on":false,"e":"ZERO","o":null}`},
		{"p.Scalars", `{"orderId":"-9007199254740993","big":18446744073709551615,"f":0.1,"s":"<é\"\n\u0001","b":"/w==","on":true,"e":1,"o":0}`,
			`{"order_id":-9007199254740993,"big":18446744073709551615,"f":0.1,"s":"<é\"\n\u0001","b":"/w==","on":true,"e":"ONE","o":0}`},
		{"Scalars", `{"f":"NaN","e":7}`, `{"order_id":0,"big":0,"f":"NaN","s":"","b":"","on":false,"e":7,"o":null}`},
		{"Nested", `{"next":{"y":0},"list":[1,-2],"m":{"10":"a","9":"b"}}`,
			`{"next":{"next":null,"list":[],"m":{},"y":0},"list":[1,-2],"m":{"9":"b","10":"a"}}`},
		{"Nested.In", `{}`, `{}`},
		{"Known", `{}`, `{"at":null,"n":null,"any":null}`},
		{"Known", `{"at":"2026-01-02T03:04:05Z","n":"7","v":{"b":[1, null],"a":"x"},"any":{"@type":"t/p.Nested","x":"in"}}`,
			`{"at":"2026-01-02T03:04:05Z","n":7,"v":{"a":"x","b":[1,null]},"any":{"@type":"t/p.Nested","next":null,"list":[],"m":{},"x":"in"}}`},
		{"Known", `{"v":null,"any":{"@type":"t/google.protobuf.Int64Value","value":3}}`,
			`{"at":null,"n":null,"v":null,"any":{"@type":"t/google.protobuf.Int64Value","value":3}}`},
	} {
		payload, err := s.AppendPayload(nil, []byte(c.in), c.message)
		if err != nil {
			t.Fatalf("%s: %v", c.in, err)
		}
		if got, err := s.AppendJSON([]byte("> "), payload); err != nil || string(got) != "> "+c.want {
			t.Errorf("got %s, %v\nwant  %s", got, err, c.want)
		}
		if again, err := s.AppendPayload(nil, []byte(c.want), c.message); err != nil || !bytes.Equal(again, payload) {
			t.Errorf("%s gives %x, %v; want %x", c.want, again, err, payload)
		}
	}
}

func TestJSONOfProto2(t *testing.T) {
	s := mustParse(t, readFile(t, "proto2.proto"))
	const want = `{"id":1,"raw":null,"ratio":null,"color":"RED","packed":[1],"Line":[{"text":"a"}],"[a.confluent.tags]":["x"]}`
	payload, err := s.AppendPayload(nil, []byte(want), "")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.AppendJSON(nil, payload); err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	wantError(t, s.Validate([]byte{0}), "required field a.confluent.Old.id")
}

func TestAnyOfUnknownType(t *testing.T) {
	got, err := mustParse(t, valuesProto).AppendJSON(nil, []byte("\x02\x04\x22\x08\x0a\x03t/X\x12\x01\xff"))
	if want := `"any":{"@type":"t/X","value":"/w=="}`; err != nil || !strings.Contains(string(got), want) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestAppendPayloadErrors(t *testing.T) {
	s := mustParse(t, valuesProto)
	for _, c := range []struct{ message, in, want string }{
		{"", `{"nope":1}`, `unknown field "nope"`},
		{"", `{"order_id":1.5}`, "orderId"},
		{"", `{"e":"TWO"}`, `"TWO"`},
		{"Other", `{}`, `no message "Other"`},
		{"Nested", strings.Repeat(`{"next":`, 1000), "recursion"},
	} {
		_, err := s.AppendPayload(nil, []byte(c.in), c.message)
		wantError(t, err, c.want)
	}
}

func TestInvalidPayloads(t *testing.T) {
	s := mustParse(t, valuesProto)
	var deep []byte
	for range depthMax {
		deep = protowire.AppendBytes([]byte{0x0a}, deep)
	}
	for payload, want := range map[string]string{
		"":                             "message indexes",
		"\x01":                         "message indexes",
		"\x04\x00":                     "message indexes",
		"\x02\x06":                     "no message at index 3",
		"\x00\x00":                     "invalid field tag in message p.Scalars",
		"\x00\x08":                     "field order_id: unexpected EOF",
		"\x00\x0a\x00":                 "field order_id: wire type 2 cannot hold a value of type int64",
		"\x00\x78":                     "field number 15 of p.Scalars",
		"\x02\x02\x0a\x03\x22\x01\xff": "field next.x: the string is not UTF-8",
		"\x02\x02\x12\x01\x80":         "field list: unexpected EOF",
		"\x02\x02" + string(deep):      "nested more than 100 deep",
	} {
		wantError(t, s.Validate([]byte(payload)), want)
		_, err := s.AppendJSON(nil, []byte(payload))
		wantError(t, err, want)
	}
}

func TestValidateDoesNotAllocate(t *testing.T) {
	s := mustParse(t, valuesProto)
	payload := []byte("\x02\x02\x0a\x03\x22\x01a\x10\x01\x78\x01") // with an unpacked list and an unknown field
	if n := testing.AllocsPerRun(10, func() {
		if err := s.Validate(payload); err != nil {
			t.Fatal(err)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestIndexesThatSkipMapEntries(t *testing.T) {
	m, _, err := mustParse(t, valuesProto).CutIndexes([]byte{4, 2, 0})
	if err != nil || m.Name() != "In" {
		t.Errorf("got %v, %v", m, err)
	}
}

func FuzzPayload(f *testing.F) {
	s := mustParse(f, valuesProto)
	f.Add([]byte("\x00\x08\x01\x22\x01a"))
	f.Add([]byte("\x02\x02\x0a\x03\x22\x01a\x1a\x02\x08\x01"))
	f.Add([]byte("\x02\x04\x22\x0e\x0a\x0at/p.Nested\x12\x00"))
	f.Fuzz(func(t *testing.T, payload []byte) {
		out, err := s.AppendJSON(nil, payload)
		if invalid := s.Validate(payload); (err == nil) != (invalid == nil) || err == nil && !json.Valid(out) {
			t.Errorf("AppendJSON gives %s, %v; Validate gives %v", out, err, invalid)
		}
	})
}

// The runtime panics on this map entry, and the validator does not look into an Any or an extension.
func TestMapKeyOfTwoWireTypes(t *testing.T) {
	s := mustParse(t, `syntax = "proto2"; import "google/protobuf/any.proto";
		message M { required int32 id = 1; optional google.protobuf.Any any = 2; extensions 3; }
		message In { map<int32, int32> m = 1; } extend M { optional In in = 3; }`)
	const in = "\x06" + "\x0a\x04\x08\x01\x0a\x00"
	wantError(t, s.Validate([]byte("\x00\x08\x01\x1a"+in)), "malformed")
	if got, err := s.AppendJSON(nil, []byte("\x00\x08\x01\x12\x0e\x0a\x04t/In\x12"+in)); err != nil || !json.Valid(got) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestOutputIsBounded(t *testing.T) {
	s := mustParse(t, proto3+"message M { repeated M items = 1; int32 "+strings.Repeat("n", 1000)+" = 2; }")
	_, err := s.AppendJSON(nil, []byte("\x00"+strings.Repeat("\x0a\x00", 30_000)))
	wantError(t, err, "expands to more than 64 times its length")
}
