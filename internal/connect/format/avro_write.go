package format

import (
	"cmp"
	"compress/flate"
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/avrodata"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
)

// AvroCodecs are the compression codecs of Avro files.
var AvroCodecs = []string{"null", "deflate", "snappy", "zstandard"}

// fieldProperty holds the name of a field, if Avro does not allow it.
const fieldProperty = "moldau.field"

func writeAvro(w io.Writer, codec string, t *dataType, rows io.Reader) error {
	definition, convert := new(avroBuilder).build(t)
	text, err := json.Marshal(definition)
	if err != nil {
		return err
	}
	schema, err := avro.Parse(string(text))
	if err != nil {
		return err
	}
	var compressor ocf.Codec
	switch codec {
	case "deflate":
		compressor = ocf.DeflateCodec(flate.DefaultCompression)
	case "snappy":
		compressor = ocf.SnappyCodec()
	case "zstandard":
		compressor = ocf.MustZstdCodec([]zstd.EOption{zstd.WithWindowSize(1 << 17)}, nil)
	}
	file, err := ocf.NewWriter(w, schema, ocf.WithCodec(compressor), ocf.WithSchema(string(text)))
	if err != nil {
		return err
	}
	defer file.Close()
	if err := eachRow(rows, func(v any, _ int) error { v = convert(v); return file.Encode(&v) }); err != nil {
		return err
	}
	return file.Close()
}

// An avroBuilder makes an Avro schema, with the function that turns a row into a value for it.
type avroBuilder struct {
	records int
}

type object = map[string]any

func (b *avroBuilder) build(t *dataType) (definition any, convert func(any) any) {
	schema, required := b.required(t)
	if t.debezium != nil && t.debezium.avro != "" {
		schema["logicalType"] = t.debezium.avro
	}
	if t.name != "" {
		schema[avrodata.NameProperty] = t.name
	}
	if !t.optional {
		return schema, required
	}
	// The library takes a map with one entry for a branch and its value, so maps must name their branch.
	branch, _ := schema["name"].(string)
	if t.kind == connect.TypeMap {
		branch = "map"
	}
	return []any{"null", schema}, func(v any) any {
		switch {
		case v == nil:
			return nil
		case branch != "":
			return object{branch: required(v)}
		}
		return required(v)
	}
}

func (b *avroBuilder) required(t *dataType) (object, func(any) any) {
	same := func(v any) any { return v }
	switch t.kind {
	case connect.TypeInt8, connect.TypeInt16:
		return object{"type": "int", mapping.TypeProperty: t.kind}, same
	case connect.TypeFloat32:
		return object{"type": "float"}, func(v any) any { return float32(asFloat(v)) }
	case connect.TypeFloat64:
		return object{"type": "double"}, func(v any) any { return asFloat(v) }
	case connect.TypeBytes: // the library takes a nil slice for null
		return object{"type": "bytes"}, func(v any) any { return append([]byte{}, v.([]byte)...) }
	case kindUUID:
		return object{"type": "string", "logicalType": "uuid"}, same
	case kindDate, kindTime:
		return object{"type": "int", "logicalType": avrodata.LogicalType(string(t.kind))}, same
	case kindTimestamp:
		return object{"type": "long", "logicalType": avrodata.LogicalType(string(t.kind))}, same
	case kindDecimal:
		unit := powerOfTen(t.scale)
		return object{"type": "bytes", "logicalType": "decimal", "precision": t.precision, "scale": t.scale},
			func(v any) any { return new(big.Rat).SetFrac(t.unscaled(v), unit) }
	case connect.TypeArray:
		items, convert := b.build(t.element)
		return object{"type": "array", "items": items}, func(v any) any { return convertElements(v.([]any), convert) }
	case connect.TypeMap:
		values, convert := b.build(t.element)
		return object{"type": "map", "values": values}, func(v any) any { return convertValues(v.(object), convert) }
	case connect.TypeStruct:
		return b.record(t)
	}
	return object{"type": cmp.Or(avrodata.Primitive(t.kind), "null")}, same
}

func (b *avroBuilder) record(t *dataType) (object, func(any) any) {
	b.records++
	name := fmt.Sprint("Record", b.records)
	names := avroFieldNames(t.fields)
	fields, converts := make([]object, len(names)), make([]func(any) any, len(names))
	for i, f := range t.fields {
		fields[i] = object{"name": names[i]}
		fields[i]["type"], converts[i] = b.build(f.dataType)
		if f.optional {
			fields[i]["default"] = nil
		}
		if names[i] != f.name {
			fields[i][fieldProperty] = f.name
		}
	}
	return object{"type": "record", "name": name, "fields": fields}, func(v any) any {
		record := make(object, len(names))
		for i, name := range names {
			record[name] = converts[i](t.fieldOf(v, i))
		}
		return record
	}
}

// avroFieldNames returns distinct names that Avro allows. One that it allows already is kept.
func avroFieldNames(fields []field) []string {
	taken := make(map[string]bool, len(fields))
	for _, f := range fields {
		taken[f.name] = true
	}
	names := make([]string, len(fields))
	for i, f := range fields {
		name := strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
				return r
			}
			return '_'
		}, f.name)
		if name == "" || name[0] <= '9' {
			name = "_" + name
		}
		for base, n := name, 2; name != f.name && taken[name]; n++ {
			name = fmt.Sprint(base, "_", n)
		}
		names[i], taken[name] = name, true
	}
	return names
}

// convertElements and convertValues work in place.
func convertElements(elements []any, convert func(any) any) []any {
	for i, e := range elements {
		elements[i] = convert(e)
	}
	return elements
}

func convertValues(m object, convert func(any) any) object {
	for key, v := range m {
		m[key] = convert(v)
	}
	return m
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }
