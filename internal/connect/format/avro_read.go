package format

import (
	"bufio"
	"fmt"
	"io"
	"math/big"
	"slices"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/avrodata"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/values"
)

// Connect's own times have milliseconds, so finer ones are read as numbers with Debezium's names.
const (
	microTime      = "io.debezium.time.MicroTime"
	nanoTime       = "io.debezium.time.NanoTime"
	microTimestamp = "io.debezium.time.MicroTimestamp"
	nanoTimestamp  = "io.debezium.time.NanoTimestamp"
)

type avroReader struct {
	*ocf.Reader
	schema  *connect.Schema
	convert func(any) any
}

func openAvro(file io.Reader) (Reader, error) {
	records, err := ocf.NewReader(bufio.NewReader(file))
	if err != nil {
		return nil, fmt.Errorf("it is not an Avro object container file: %w", err)
	}
	r := &avroReader{Reader: records}
	root := records.Schema().Root()
	if r.schema, r.convert, err = fromAvro(root.ExpandReferences()); err != nil {
		records.Close()
		return nil, err
	}
	return r, nil
}

func (r *avroReader) Read() (connect.Data, error) {
	var v any
	if err := r.Decode(&v); err != nil {
		return connect.Data{}, err
	}
	return connect.Data{Schema: r.schema, Value: r.convert(v)}, nil
}

// fromAvro returns the schema for an Avro type, and the function that converts its decoded values.
func fromAvro(n *avro.SchemaNode) (s *connect.Schema, convert func(any) any, err error) {
	switch n.Type {
	case "union":
		return fromAvroUnion(n)
	case "record":
		s, convert, err = fromAvroRecord(n)
	case "array":
		element, each, err := fromAvro(n.Items)
		return &connect.Schema{Type: connect.TypeArray, Value: element}, func(v any) any { return convertElements(v.([]any), each) }, err
	case "map":
		element, each, err := fromAvro(n.Values)
		return &connect.Schema{Type: connect.TypeMap, Key: &connect.Schema{Type: connect.TypeString}, Value: element},
			func(v any) any { return convertValues(v.(object), each) }, err
	default:
		if s, convert = fromAvroLogical(n); s != nil {
			name, _ := n.Props[avrodata.NameProperty].(string)
			s, convert = restored(name, s, convert)
			return s, convert, nil
		}
		s, convert, err = fromAvroPrimitive(n)
	}
	if name, _ := n.Props[avrodata.NameProperty].(string); err == nil && name != connect.LogicalDecimal && !values.IsTemporal(name) {
		s.Name = name
	}
	return s, convert, err
}

func fromAvroUnion(n *avro.SchemaNode) (*connect.Schema, func(any) any, error) {
	branches := slices.DeleteFunc(slices.Clone(n.Branches), func(b avro.SchemaNode) bool { return b.Type == "null" })
	if len(branches) != 1 {
		return nil, nil, fmt.Errorf("a union of %d types other than null is not supported", len(branches))
	}
	s, convert, err := fromAvro(&branches[0])
	if err != nil {
		return nil, nil, err
	}
	s.Optional = len(n.Branches) > 1
	return s, func(v any) any {
		if v == nil {
			return nil
		}
		return convert(v)
	}, nil
}

func fromAvroRecord(n *avro.SchemaNode) (*connect.Schema, func(any) any, error) {
	s := &connect.Schema{Type: connect.TypeStruct}
	converts := make([]func(any) any, len(n.Fields))
	for i, f := range n.Fields {
		name, renamed := f.Props[fieldProperty].(string)
		if !renamed {
			name = f.Name
		}
		of, convert, err := fromAvro(&f.Type)
		if err != nil {
			return nil, nil, values.InField(name, err)
		}
		s.Fields, converts[i] = append(s.Fields, connect.Field{Name: name, Schema: of}), convert
	}
	return s, func(v any) any {
		record := connect.NewStruct(s)
		for i, convert := range converts {
			record.Values[i] = convert(v.(object)[n.Fields[i].Name])
		}
		return record
	}, nil
}

// fromAvroLogical returns nil unless the library decodes the type to a decimal or a time.
func fromAvroLogical(n *avro.SchemaNode) (*connect.Schema, func(any) any) {
	same := func(v any) any { return v }
	switch n.Type + " " + n.LogicalType {
	case "bytes decimal", "fixed decimal":
		unit := powerOfTen(n.Scale)
		return decimalSchema(n.Precision, n.Scale), func(v any) any {
			r := v.(*big.Rat)
			digits := new(big.Int).Mul(r.Num(), unit)
			return connect.Decimal{Unscaled: digits.Quo(digits, r.Denom()), Scale: n.Scale}
		}
	case "int date":
		return connect.DateSchema(), same
	case "int time-millis":
		return connect.TimeSchema(), func(v any) any { return time.UnixMilli(v.(time.Duration).Milliseconds()).UTC() }
	case "long time-micros":
		return &connect.Schema{Type: connect.TypeInt64, Name: microTime}, func(v any) any { return v.(time.Duration).Microseconds() }
	case "long timestamp-millis", "long local-timestamp-millis":
		return connect.TimestampSchema(), same
	case "long timestamp-micros", "long local-timestamp-micros":
		return &connect.Schema{Type: connect.TypeInt64, Name: microTimestamp}, func(v any) any { return v.(time.Time).UnixMicro() }
	case "long timestamp-nanos", "long local-timestamp-nanos":
		return &connect.Schema{Type: connect.TypeInt64, Name: nanoTimestamp}, func(v any) any { return v.(time.Time).UnixNano() }
	}
	return nil, nil
}

func decimalSchema(precision, scale int) *connect.Schema {
	s := connect.DecimalSchema(scale)
	s.Parameters[mapping.PrecisionParameter] = fmt.Sprint(precision)
	return s
}

func fromAvroPrimitive(n *avro.SchemaNode) (*connect.Schema, func(any) any, error) {
	t := avrodata.ScalarType(n)
	if n.Type == "enum" || n.Type == "null" {
		t = connect.TypeString
	}
	convert := func(v any) any { return v }
	switch {
	case t == "":
		return nil, nil, fmt.Errorf("the type %s contains itself, which is not supported", n.Type)
	case n.LogicalType == "duration" || n.LogicalType == "big-decimal":
		return nil, nil, fmt.Errorf("the logical type %s is not supported", n.LogicalType)
	case t == connect.TypeInt8:
		convert = func(v any) any { return int8(v.(int32)) }
	case t == connect.TypeInt16:
		convert = func(v any) any { return int16(v.(int32)) }
	case n.Type == "fixed":
		convert = func(v any) any {
			if id, ok := v.([16]byte); ok {
				return id[:]
			}
			return v
		}
	}
	return &connect.Schema{Type: t, Optional: n.Type == "null"}, convert, nil
}
