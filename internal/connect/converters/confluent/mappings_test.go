package confluent

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/connect"
)

const (
	int8s, int16s, int32s, int64s = connect.TypeInt8, connect.TypeInt16, connect.TypeInt32, connect.TypeInt64
	texts                         = connect.TypeString
)

var day = time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC)

func TestWriting(t *testing.T) {
	price := connect.DecimalSchema(2)
	price.Parameters["connect.decimal.precision"] = "9"
	line := record("", "n", of(int32s), int32(1))
	const fields = `{"type":"record","name":"R","fields":[`
	const plain = "connect.meta.data=false"
	for _, c := range []struct {
		name, class, settings string
		data                  connect.Data
		schema, payload       string
	}{
		{"primitive", avroClass, "", connect.Data{Schema: of(int64s), Value: int64(-2)}, `"long"`, "\x03"},
		{"bytes have no length", avroClass, "", connect.Data{Schema: of(connect.TypeBytes), Value: []byte("ab")}, `"bytes"`, "ab"},
		{"optional primitive", avroClass, "", connect.Data{Schema: optional(of(texts)), Value: "a"}, `["null","string"]`, "\x02\x02a"},
		{
			"properties", avroClass, "", record("shop.Order", "a", of(int8s), int8(1), "p", price, decimal(-150, 2), "d", optional(connect.DateSchema()), nil),
			`{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"a","type":{"type":"int","connect.type":"int8"}},` +
				`{"name":"p","type":{"type":"bytes","scale":2,"precision":9,"connect.version":1,"connect.parameters":{"scale":"2","connect.decimal.precision":"9"},` +
				`"connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}},` +
				`{"name":"d","type":["null",{"type":"int","connect.version":1,"connect.name":"org.apache.kafka.connect.data.Date","logicalType":"date"}],"default":null}],` +
				`"connect.name":"shop.Order"}`, "\x02\x04\xff\x6a\x00",
		},
		{
			"a default replaces null", avroClass, "ignore.default.for.nullables=false", record("R", "s", withDefault(optional(of(texts)), "x"), nil),
			fields + `{"name":"s","type":[{"type":"string","connect.default":"x"},"null"],"default":"x"}],"connect.name":"R"}`, "\x00\x02x",
		},
		{
			"null is kept", avroClass, plain, record("R", "s", withDefault(optional(of(texts)), "x"), nil),
			fields + `{"name":"s","type":["string","null"],"default":"x"}]}`, "\x02",
		},
		{
			"unnamed structs", avroClass, "", record("", "a", line.Schema, line.Value, "b", line.Schema, line.Value),
			`{"type":"record","name":"ConnectDefault","namespace":"io.confluent.connect.avro","fields":[{"name":"a","type":{"type":"record","name":"ConnectDefault2",` +
				`"fields":[{"name":"n","type":"int"}]}},{"name":"b","type":"ConnectDefault2"}]}`, "\x02\x02",
		},
		{
			"map with other keys", avroClass, "", connect.Data{Schema: mapOf(of(int32s), of(texts)), Value: []connect.Entry{{Key: int32(1), Value: "a"}}},
			`{"type":"array","items":{"type":"record","name":"MapEntry","namespace":"io.confluent.connect.avro","fields":[{"name":"key","type":"int"},{"name":"value","type":"string"}]}}`,
			"\x02\x02\x02a\x00",
		},
		{
			"scrubbed names", avroClass, plain + " scrub.invalid.names=true", record("my-db.R", "1 é~*", of(int32s), int32(0)),
			`{"type":"record","name":"R","namespace":"my_db","fields":[{"name":"x1__C3_A9_7E_","type":"int"}]}`, "\x00",
		},
		{
			"scalars", protobufClass, lossy, record("shop.Order", "a", of(int16s), int16(-1), "zero", of(int64s), int64(0), "s", optional(of(texts)), nil, "r", arrayOf(of(int32s)), []any{int32(1), int32(2)}),
			`syntax = "proto3"; package shop; import "confluent/meta.proto"; message Order { int32 a = 1 [(confluent.field_meta) = {params: [{key: "connect.type", value: "int16"}]}]; ` +
				`int64 zero = 2; string s = 3; repeated int32 r = 4; }`, "\x00\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x22\x02\x01\x02",
		},
		{
			"logical types", protobufClass, "", record("R", "p", price, decimal(150, 2), "d", connect.DateSchema(), day),
			`syntax = "proto3"; import "confluent/meta.proto"; import "confluent/type/decimal.proto"; import "google/type/date.proto"; message R { .confluent.type.Decimal p = 1 ` +
				`[(confluent.field_meta) = {params: [{key: "precision", value: "9"}, {key: "scale", value: "2"}]}]; .google.type.Date d = 2; }`,
			"\x00\x0a\x08\x0a\x02\x00\x96\x10\x03\x18\x02\x12\x07\x08\xe8\x0f\x10\x02\x18\x1d",
		},
		{
			"map", protobufClass, "", record("", "m", mapOf(of(texts), of(int32s)), map[string]any{"k": int32(1)}),
			`syntax = "proto3"; message ConnectDefault1 { repeated ConnectDefault2Entry m = 1; message ConnectDefault2Entry { string key = 1; int32 value = 2; } }`, "\x00\x0a\x05\x0a\x01k\x10\x01",
		},
		{
			"optional", protobufClass, "optional.for.nullables=true", record("R", "n", optional(of(int32s)), int32(0)),
			`syntax = "proto3"; message R { optional int32 n = 1; }`, "\x00\x08\x00",
		},
		{
			"wrapper", protobufClass, "wrapper.for.nullables=true", record("R", "n", optional(of(int32s)), int32(0)),
			`syntax = "proto3"; import "google/protobuf/wrappers.proto"; message R { .google.protobuf.Int32Value n = 1; }`, "\x00\x0a\x00",
		},
		{"primitive", protobufClass, "", connect.Data{Schema: of(texts), Value: "a"}, "", "\x02\x0e\x0a\x01a"},
		{
			"properties", jsonClass, "ignore.default.for.nullables=false", record("R", "a", of(int8s), int8(1), "s", withDefault(optional(of(texts)), "x"), nil, "m", mapOf(of(int32s), of(connect.TypeBytes)), []connect.Entry{{Key: int32(1), Value: []byte{1}}}),
			`{"type":"object","title":"R","properties":{"a":{"type":"integer","connect.index":0,"connect.type":"int8"},` +
				`"s":{"connect.index":1,"oneOf":[{"type":"null"},{"type":"string","default":"x"}]},"m":{"type":"array","connect.index":2,"connect.type":"map","items":{"type":"object",` +
				`"properties":{"key":{"type":"integer","connect.index":0,"connect.type":"int32"},"value":{"type":"string","connect.index":1,"connect.type":"bytes"}}}}}}`,
			`{"a":1,"s":"x","m":[{"key":1,"value":"AQ=="}]}`,
		},
		{
			"numeric decimal", jsonClass, "decimal.format=numeric", connect.Data{Schema: connect.DecimalSchema(2), Value: decimal(150, 2)},
			`{"type":"number","title":"org.apache.kafka.connect.data.Decimal","connect.version":1,"connect.type":"bytes","connect.parameters":{"scale":"2"}}`, "1.50",
		},
		{
			"only a nullable field keeps null", jsonClass, "",
			record("R", "a", withDefault(of(texts), "x"), nil, "b", withDefault(optional(of(texts)), "x"), nil), "", `{"a":"x","b":null}`,
		},
		{"closed", jsonClass, "object.additional.properties=false", record(""), `{"type":"object","additionalProperties":false}`, "{}"},
	} {
		t.Run(c.class+"/"+c.name, func(t *testing.T) {
			converter := newRig(t).converter(c.class, strings.Fields(c.settings)...)
			if c.schema != "" {
				equal(t, "schema", strings.Join(strings.Fields(must(converter.format.Define(c.data.Schema)).Text), " "), c.schema)
			}
			equal(t, "record", string(must(converter.Encode(t.Context(), "t", c.data))), "\x00\x00\x00\x00\x01"+c.payload)
		})
	}
}

// The formats' libraries write the records from JSON. What is read is then written again, with a
// schema derived from the Connect schema and with the original one, and must not change.
func TestReading(t *testing.T) {
	const proto3, oneof = `syntax = "proto3"; package p; `, `message M { int32 n = 1; oneof o { string s = 2; M2 m = 3; } message M2 { bool b = 1; } }`
	for _, c := range []struct{ name, class, settings, schema, json, wantSchema, wantValue string }{
		{
			"named types", avroClass, "enhanced.avro.schema.support=true", `{"type":"record","name":"a.R","doc":"d","fields":[{"name":"e","type":{"type":"enum","name":"E","symbols":["Y","X"]}},` +
				`{"name":"f","type":{"type":"fixed","name":"F","size":1}},{"name":"g","type":["null","F"]},{"name":"n","type":"long","default":7}]}`, `{"e":"X","f":"a","g":null,"n":1}`,
			"struct:a.R(record.doc=d, e string:a.E(Enum=a.E, Enum.X=X, Enum.Y=Y), f bytes:a.F(connect.fixed.size=1), g bytes?:a.F(connect.fixed.size=1), n int64=7(field.default=true))", "Struct{e=X,f=YQ==,n=1}",
		},
		{
			"union", avroClass, "", `["null","int",{"type":"record","name":"a.R","fields":[]},{"type":"map","values":"int"}]`, `5`,
			"struct?:Union(int int32?, R struct?:a.R, map map?(string, int32))", "Struct{int=5}",
		},
		{
			"logical types", avroClass, "", `{"type":"record","name":"R","fields":[{"name":"d","type":{"type":"fixed","name":"D","size":4,"logicalType":"decimal","precision":6,"scale":1}},` +
				`{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"u","type":{"type":"long","logicalType":"timestamp-micros"}}]}`, `{"d":-1.5,"t":1000,"u":3}`,
			"struct:R(d bytes:Decimal(connect.decimal.precision=6, connect.fixed.size=4, scale=1), t int64:Timestamp, u int64)", "Struct{d=-1.5,t=Thu Jan 01 00:00:01 UTC 1970,u=3}",
		},
		{
			"scalars", protobufClass, "", proto3 + `message M { uint32 u = 1; sint64 s = 2; string absent = 3; optional bool o = 4; E e = 5; map<int32, string> by_id = 6; repeated fixed32 r = 7; enum E { Z = 0; A = 1; } }`,
			`{"u":4294967295,"s":"-3","o":false,"e":"A","byId":{"1":"a"},"r":[1,2]}`,
			"struct:M(u int64?(Type=uint32), s int64?(Type=sint64), absent string?, o boolean?, e string?:E(Enum=E, Enum.A=1, Enum.Z=0), by_id map?:by_id(int32?, string?), r array?(int64?(Type=fixed32)))",
			"Struct{u=4294967295,s=-3,absent=,o=false,e=A,by_id={1=a},r=[1, 2]}",
		},
		{"oneof", protobufClass, "", proto3 + oneof, `{"s":""}`, "struct:M(o_0 struct?:Union.o(s string?, m struct?:M2(b boolean?)), n int32?)", "Struct{o_0=Struct{s=},n=0}"},
		{
			"flattened oneof", protobufClass, "flatten.unions=true enhanced.protobuf.schema.support=true optional.for.nullables=true", proto3 + oneof, `{"m":{"b":true}}`,
			"struct:p.M(s string?, m struct?:p.M.M2(b boolean), n int32)", "Struct{m=Struct{b=true},n=0}",
		},
		{
			"well-known types", protobufClass, "wrapper.for.nullables=true int.for.enums=true", proto3 + `import "google/protobuf/wrappers.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";` +
				`message M { google.protobuf.StringValue s = 1; google.protobuf.Timestamp t = 2; google.protobuf.Duration d = 3; E e = 4; } enum E { Z = 0; A = 5; }`, `{"s":"","t":"1970-01-01T00:00:02Z","d":"3s","e":"A"}`,
			"struct:M(s string?, t int64?:Timestamp, d struct?:Duration(seconds int64, nanos int32), e int32?:E(Enum=E, Enum.A=5, Enum.Z=0))", "Struct{s=,t=Thu Jan 01 00:00:02 UTC 1970,d=Struct{seconds=3,nanos=0},e=5}",
		},
		{
			"properties", jsonClass, lossy + " use.optional.for.nonrequired=true", `{"type":"object","required":["n"],"definitions":{"id":{"type":"integer"}},"properties":{"n":{"$ref":"#/definitions/id"},` +
				`"e":{"enum":["a","b"]},"f":{"type":["number","null"]},"d":{"type":"string","default":"x"}}}`, `{"n":1,"e":"b","f":2,"other":true}`,
			"struct(d string?=x, e string?(Enum=, Enum.a=a, Enum.b=b), f float64?, n int64)", "Struct{d=x,e=b,f=2.0,n=1}",
		},
		{
			"oneOf", jsonClass, "use.optional.for.nonrequired=true", `{"oneOf":[{"type":"string"},{"required":["a"],"type":"object","properties":{"a":{"type":"integer"}}},{"required":["b"],"type":"object","properties":{"b":{"type":"integer"}}}]}`, `{"b":1}`,
			"struct:OneOf(OneOf.field.0 string?, OneOf.field.1 struct?(a int64), OneOf.field.2 struct?(b int64))", "Struct{OneOf.field.2=Struct{b=1}}",
		},
		{
			"allOf", jsonClass, "", `{"allOf":[{"properties":{"a":{"type":"boolean"}}},{"required":["a"]},{"properties":{"b":{"type":"array","items":{"type":"string"}}}}]}`, `{"a":true,"b":["x"]}`,
			"struct(a boolean, b array(string))", "Struct{a=true,b=[x]}",
		},
	} {
		t.Run(c.class+"/"+c.name, func(t *testing.T) {
			r, settings := newRig(t), strings.Fields(c.settings)
			converter := r.converter(c.class, settings...)
			d := must(converter.Decode(t.Context(), "t", must(r.register("t-value", c.class, c.schema).FromJSON(nil, []byte(c.json), ""))))
			equal(t, "validation", d.Validate(), nil)
			equal(t, "schema", show(d.Schema), c.wantSchema)
			equal(t, "value", short.Replace(d.String()), c.wantValue)
			for topic, writer := range map[string]connect.Converter{"derived": converter, "t": r.converter(c.class, append(settings, "auto.register.schemas=false", "use.latest.version=true")...)} {
				again := must(converter.Decode(t.Context(), topic, must(writer.Encode(t.Context(), topic, d))))
				equal(t, "the value from "+topic, short.Replace(again.String()), c.wantValue)
			}
		})
	}
}

func TestReferences(t *testing.T) {
	for _, c := range [][5]string{
		{avroClass, "a.Id", `{"type":"record","name":"a.Id","fields":[{"name":"n","type":"int"}]}`, `{"type":"record","name":"R","fields":[{"name":"id","type":"a.Id"}]}`},
		{protobufClass, "id.proto", `syntax = "proto3"; message Id { int32 n = 1; }`, `syntax = "proto3"; import "id.proto"; message R { Id id = 1; }`},
		{jsonClass, "id.json", `{"definitions":{"n":{"type":"integer"}},"properties":{"n":{"$ref":"#/definitions/n"}}}`, `{"properties":{"id":{"$ref":"id.json"}}}`},
	} {
		r := newRig(t)
		r.register("id", c[0], c[2])
		s := r.register("t-value", c[0], c[3], sr.SchemaReference{Name: c[1], Subject: "id", Version: 1})
		converter := r.converter(c[0], "auto.register.schemas=false", "use.latest.version=true")
		written := must(s.FromJSON(nil, []byte(`{"id":{"n":4}}`), ""))
		d := must(converter.Decode(t.Context(), "t", written))
		equal(t, c[0], d.String(), "Struct{id=Struct{n=4}}")
		equal(t, c[0], string(must(converter.Encode(t.Context(), "t", d))), string(written))
	}
}

func TestSchemasThatCannotBeRead(t *testing.T) {
	doubling := `syntax = "proto3";`
	for i := 'A'; i < 'Z'; i++ {
		doubling += strings.NewReplacer("@", string(i), "#", string(i+1)).Replace("message @ { # x = 1; # y = 2; }")
	}
	for _, c := range [][4]string{
		{avroClass, `{"type":"record","name":"Node","fields":[{"name":"next","type":["null","Node"]}]}`, "\x00", `field "next": the type Node contains itself`},
		{avroClass, `{"type":"array","items":"null"}`, "\xfe\xff\xff\xff\x0f", "holds more than"},
		{avroClass, `{"type":"int","connect.type":"int8"}`, "\x80\x02", "outside the range of int8"},
		{avroClass, `{"type":"string","connect.name":"org.apache.kafka.connect.data.Date"}`, "\x00", "cannot be of type string"},
		{avroClass, `"string"`, "\x08ab", "truncated"},
		{protobufClass, `syntax = "proto3"; message Node { Node next = 1; }`, "\x00", `field "next": the type Node contains itself`},
		{protobufClass, `syntax = "proto3"; message M { P p = 1; map<int32, int32> m = 2; } message P {}`, "\x00\x0a\x00\x0a\x00\x12\x04\x08\x01\x0a\x00", "malformed"},
		{protobufClass, doubling + "message Z {}", "\x00", "more than 100000 types"},
		{protobufClass, `syntax = "proto3"; import "confluent/type/decimal.proto"; message M { confluent.type.Decimal d = 1; }`, "\x00\x0a\x05\x0a\x01\x0f\x18\x01", "state the scale"},
		{jsonClass, `{"properties":{"next":{"$ref":"#"}}}`, "{}", "contains itself"},
		{jsonClass, `{"properties":{"any":{}}}`, "{}", `field "any": the JSON Schema states no type`},
		{jsonClass, `{"properties":{"n":{"type":"integer"}}}`, "{}", "set use.optional.for.nonrequired=true"},
	} {
		r := newRig(t)
		_, err := r.converter(c[0]).Decode(t.Context(), "t", append(r.register("s", c[0], c[1]).AppendPrefix(nil), c[2]...))
		wantError(t, err, c[3])
		equal(t, "retriable", connect.IsRetriable(err), false)
	}
}

func TestDataThatCannotBeWritten(t *testing.T) {
	cycle := record("R", "next", of(texts), nil)
	cycle.Schema.Fields[0].Schema = cycle.Schema
	r := newRig(t)
	for _, c := range []struct {
		classes []string
		data    connect.Data
		want    string
	}{
		{classes, cycle, "nested more than 100 levels"},
		{classes, record("R", "n", of(int32s), nil), `field "n": the value is null`},
		{classes, record("R", "n", of(int32s), "1"), `field "n": a value of type string does not fit`},
		{classes, record("R", "d", connect.DecimalSchema(1), decimal(15, 2)), "scale"},
		{classes[:2], record("R", "a-b", of(int32s), int32(1)), "set scrub.invalid.names=true"},
		{classes[1:], connect.Data{Value: "a"}, "without a schema"},
		{classes[:1], connect.Data{Value: day}, "needs a schema"},
		{classes[1:2], connect.Data{Schema: arrayOf(of(texts)), Value: []any{}}, "HoistField"},
		{classes[1:2], record("R", "a", arrayOf(optional(of(texts))), []any{nil}), "holds a null"},
		{classes[1:2], record("R", "a", arrayOf(arrayOf(of(texts))), []any{}), "array of arrays"},
	} {
		for _, class := range c.classes {
			_, err := r.converter(class).Encode(t.Context(), class, c.data)
			wantError(t, err, c.want)
		}
	}
}

func TestAvroWithoutASchema(t *testing.T) {
	r := newRig(t)
	converter := r.converter(avroClass)
	d := connect.Data{Value: map[string]any{
		"list":    []any{nil, true, []byte{1}, 1.5, float32(2), int32(3), int64(4), "s"},
		"entries": []connect.Entry{{Key: int64(1), Value: map[string]any{}}},
	}}
	written := must(converter.Encode(t.Context(), "t", d))
	if text, value := r.inspect(written); !strings.Contains(text, `"name":"Anything"`) || !strings.Contains(value, `"long":4`) {
		t.Errorf("wrote %s with %s", value, text)
	}
	if got := must(converter.Decode(t.Context(), "t", written)); !got.Equal(d) {
		t.Errorf("read %v", got)
	}
}

// Encodings that the converter does not write itself.
func TestProtobufEncodings(t *testing.T) {
	r := newRig(t)
	s := r.register("s", protobufClass, `syntax = "proto3"; message First {} message M { repeated int32 r = 1; P p = 2; oneof o { int32 a = 3; int32 b = 4; } E e = 5; }
		message P { int32 x = 1; int32 y = 2; } enum E { Z = 0; }`)
	const payload = "\x02\x02" + "\x08\x01" + "\x12\x02\x08\x05" + "\x0a\x02\x02\x03" + "\x18\x01\x20\x02" + "\x78\x09" + "\x12\x02\x10\x06" + "\x28\x07"
	for setting, oneof := range map[string]string{"flatten.unions=false": "o_0=Struct{b=2}", "flatten.unions=true": "b=2"} {
		d := must(r.converter(protobufClass, setting, lossy).Decode(t.Context(), "t", append(s.AppendPrefix(nil), payload...)))
		equal(t, setting, d.String(), "Struct{"+oneof+",r=[1, 2, 3],p=Struct{x=5,y=6},e=UNKNOWN_ENUM_VALUE_E_7}")
	}
}
