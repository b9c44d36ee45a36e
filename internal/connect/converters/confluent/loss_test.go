package confluent

import (
	"testing"

	"github.com/moldau/moldau/connect"
)

const lossy = "allow.lossy.values=true"

func TestProtobufKeepsNulls(t *testing.T) {
	r := newRig(t)
	c := r.converter(protobufClass)
	row := func(note any) connect.Data { return record("Row", "note", optional(of(connect.TypeString)), note) }
	for _, note := range []any{"", nil, "a", nil} {
		back := must(c.Decode(t.Context(), "t", must(c.Encode(t.Context(), "t", row(note)))))
		equal(t, "note", back.Value.(*connect.Struct).Values[0], note)
	}
	before := must(r.converter(protobufClass, lossy).Encode(t.Context(), "t", row("a")))
	equal(t, "a record without nulls", string(must(c.Encode(t.Context(), "t", row("a")))), string(before))
}

func TestWritesThatWouldChangeAValueFail(t *testing.T) {
	latest := []string{"auto.register.schemas=false", "use.latest.version=true"}
	text, micros := of(connect.TypeString), &connect.Schema{Type: connect.TypeInt64, Name: "io.debezium.time.MicroTimestamp"}
	union := func(name string) connect.Data {
		u := record(name, "string", optional(of(connect.TypeString)), "a", "long", optional(of(connect.TypeInt64)), int64(1))
		return record("R", "u", u.Schema, u.Value)
	}
	avroField := func(field string) string { return `{"type":"record","name":"R","fields":[` + field + `]}` }
	for _, c := range []struct {
		class, registered string
		data              connect.Data
		want              string
	}{
		{avroClass, "", record("R", "a-b", text, "1", "a_b", text, "2"), "both be written as a_b"},
		{protobufClass, "", record("R", "a-b", text, "1", "a_b", text, "2"), "both be written as a_b"},
		{avroClass, avroField(`{"name":"a","type":"string","aliases":["b"]}`), record("R", "a", text, "1", "b", text, "2"), "both be written as a"},
		{avroClass, "", record("R", "a", text, "\xff"), "not UTF-8"},
		{protobufClass, "", record("R", "a", text, "\xff"), "not UTF-8"},
		{avroClass, "", union("io.confluent.connect.avro.Union"), "several fields"},
		{protobufClass, "", union("io.confluent.connect.protobuf.Union.u"), "several fields"},
		{avroClass, avroField(`{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}`), record("R", "at", micros, int64(1)), "cannot be written as"},
		{protobufClass, "", record("R", "a", optional(arrayOf(text)), nil), "repeated field cannot be"},
		{protobufClass, `syntax = "proto3"; message R { string a = 1; }`, record("R", "a", optional(of(connect.TypeString)), nil), "not optional"},
		{protobufClass, `syntax = "proto3"; message R { uint64 a = 1; }`, record("R", "a", of(connect.TypeInt64), int64(-1)), "uint64"},
	} {
		r, settings := newRig(t), []string{"scrub.invalid.names=true"}
		if c.registered != "" {
			r.register("t-value", c.class, c.registered)
			settings = latest
		}
		_, err := r.converter(c.class, settings...).Encode(t.Context(), "t", c.data)
		wantError(t, err, c.want)
	}
}

func TestReadsThatWouldLoseDataNeedASetting(t *testing.T) {
	const proto = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message R { fixed64 n = 1; google.protobuf.Timestamp at = 2; }`
	for _, c := range []struct{ class, schema, payload, want string }{
		{protobufClass, proto, "\x00\x09\x00\x00\x00\x00\x00\x00\x00\x80", "beyond the range"},
		{protobufClass, proto, "\x00\x12\x02\x10\x01", "fraction of a millisecond"},
		{protobufClass, proto, "\x00\x18\x01", "field 3"},
		{jsonClass, `{"type":"object","properties":{"a":{"type":"integer"}}}`, `{"a":1,"b":2}`, `property "b"`},
	} {
		r := newRig(t)
		data := append(r.register("t-value", c.class, c.schema).AppendPrefix(nil), c.payload...)
		_, err := r.converter(c.class).Decode(t.Context(), "t", data)
		wantError(t, err, c.want)
		if _, err := r.converter(c.class, lossy).Decode(t.Context(), "t", data); err != nil {
			t.Errorf("with %s: %v", lossy, err)
		}
	}
}

func TestUsualSettingsAreAccepted(t *testing.T) {
	for _, class := range classes {
		_, err := open(class, connect.PartValue, urlSetting+"=http://127.0.0.1:1", "schemas.enable=false", "specific.avro.reader=true",
			"avro.use.logical.type.converters=true", "enhanced.avro.schema.support=true", "schemas.cache.config=1000")
		equal(t, class, err, nil)
	}
}
