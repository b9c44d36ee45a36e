package format

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tinylib/msgp/msgp"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/values"
)

// A Row is a value that its format is known to accept.
type Row struct {
	// Bytes is the line itself, or for Avro and Parquet a length and MessagePack. It is valid until the
	// encoder's next call.
	Bytes []byte

	typ      *dataType // nil for a line and for null
	inferred bool
}

// A Table is the type of the rows of one file. The zero value has no rows.
type Table struct {
	typ      *dataType
	inferred bool
	nulls    bool
}

// With returns the table with one more row, or false if that needs another file.
func (t Table) With(r Row) (Table, bool) {
	switch {
	case r.typ == nil:
		t.nulls = true
		return t, true
	case t.typ != nil && t.inferred != r.inferred:
		return t, false
	case !r.inferred:
		fits := t.typ == nil || t.typ == r.typ || reflect.DeepEqual(t.typ, r.typ)
		t.typ = r.typ
		return t, fits
	}
	merged := merge(cmp.Or(t.typ, unknownType), r.typ)
	if merged == nil || merged != t.typ && merged.columns() > maxColumns {
		return t, false
	}
	if merged != t.typ {
		t.typ, t.inferred = detach(merged), true
	}
	return t, true
}

// Conflict returns the path of a column that has different types in two tables.
func (t Table) Conflict(other Table) (column string, found bool) {
	if t.typ == nil || other.typ == nil {
		return "", false
	}
	path, found := conflict(t.typ, other.typ)
	return cmp.Or(strings.TrimPrefix(path, "."), "value"), found
}

func conflict(a, b *dataType) (path string, found bool) {
	switch {
	case a == b || a == unknownType || b == unknownType:
		return "", false
	case a.kind != b.kind || a.debezium != b.debezium:
		return "", true
	case a.kind == kindDecimal:
		return "", a.scale != b.scale || a.precision != b.precision
	case a.element != nil:
		return conflict(a.element, b.element)
	}
	for _, f := range a.fields {
		i := slices.IndexFunc(b.fields, func(other field) bool { return other.name == f.name })
		if i < 0 {
			continue
		}
		if path, found := conflict(f.dataType, b.fields[i].dataType); found {
			return "." + f.name + path, true
		}
	}
	return "", false
}

// final returns the type of the file.
func (t Table) final() *dataType {
	root := *cmp.Or(t.typ, stringType)
	if t.inferred {
		root = *resolve(t.typ)
	}
	root.optional = t.nulls
	return &root
}

// An Encoder makes rows. It is not safe for concurrent use.
type Encoder struct {
	Format
	// Logical gives Debezium's types the logical types of the format. It may change between rows.
	Logical bool

	plainTypes, logicalTypes values.Cache[*connect.Schema, *dataType]
	scratch                  []byte
}

// Encode returns an error, which names the field, if the format cannot hold the value.
func (e *Encoder) Encode(d connect.Data) (r Row, err error) {
	if cap(e.scratch) > 1<<20 {
		e.scratch = nil
	}
	if !e.Typed() {
		e.scratch, err = e.appendLine(e.scratch[:0], d)
		return Row{Bytes: e.scratch}, err
	}
	if s, ok := d.Value.(*connect.Struct); ok && s != nil && d.Schema == nil {
		d.Schema = s.Schema
	}
	if d.Value != nil {
		if r.typ, err = e.typeOf(d); err != nil {
			return r, err
		}
	}
	if e.scratch, err = appendValue(append(e.scratch[:0], 0, 0, 0, 0), cmp.Or(r.typ, unknownType), d.Schema, d.Value); err != nil {
		return r, err
	}
	binary.BigEndian.PutUint32(e.scratch, uint32(len(e.scratch)-4))
	r.Bytes, r.inferred = e.scratch, d.Schema == nil
	return r, nil
}

func (e *Encoder) typeOf(d connect.Data) (*dataType, error) {
	if d.Schema == nil {
		t, err := infer(d.Value, 0)
		if err == nil && t.columns() > maxColumns {
			err = errTooWide
		}
		return t, err
	}
	types := &e.plainTypes
	if e.Logical {
		types = &e.logicalTypes
	}
	if t, ok := types.Get(d.Schema); ok {
		return t, nil
	}
	t, err := e.schemaType(d.Schema, 0)
	if err == nil {
		types.Put(d.Schema, t, 100*t.columns())
	}
	return t, err
}

// appendValue appends v, of type t and schema s, which is nil if t is inferred. Times become numbers,
// decimals text, and structs arrays.
func appendValue(b []byte, t *dataType, s *connect.Schema, v any) ([]byte, error) {
	if v == nil {
		if t.optional {
			return msgp.AppendNil(b), nil
		}
		if v = s.Default; v == nil {
			return nil, values.ErrRequired
		}
	}
	if t.debezium != nil {
		stored, err := t.debezium.toColumn(v)
		if err != nil {
			return nil, err
		}
		v = stored
	} else if s != nil && !fits(t, s, v) {
		return nil, fmt.Errorf("a value of type %s does not fit its schema", values.TypeName(v))
	}
	switch v := v.(type) {
	case bool:
		return msgp.AppendBool(b, v), nil
	case float32:
		return msgp.AppendFloat64(b, float64(v)), nil
	case float64:
		return msgp.AppendFloat64(b, v), nil
	case string:
		return appendText(b, v)
	case []byte:
		return msgp.AppendBytes(b, v), nil
	case connect.Decimal:
		if t.kind == connect.TypeFloat64 { // inferred from the long form of a float
			return msgp.AppendFloat64(b, values.Float(v, 64)), nil
		}
		return appendDecimal(b, t, v)
	case time.Time:
		n, err := values.TimeNumber(string(t.kind), v)
		if t.kind == kindDate && n != int64(int32(n)) {
			err = values.RangeError(connect.TypeInt32)
		}
		return msgp.AppendInt64(b, n), err
	}
	if n, ok := values.Int(v); ok {
		return msgp.AppendInt64(b, n), nil
	}
	return appendContainer(b, t, s, v)
}

func fits(t *dataType, s *connect.Schema, v any) bool {
	switch v := v.(type) {
	case connect.Decimal:
		return t.kind == kindDecimal
	case time.Time:
		return values.IsTemporal(s.Name)
	case *connect.Struct:
		return t.kind == connect.TypeStruct && v != nil && len(v.Values) == len(t.fields)
	case []connect.Entry:
		return s.Type == connect.TypeMap && t.kind == connect.TypeArray
	}
	return values.TypeOf(v) == t.kind && s.Type == t.kind
}

func appendText(b []byte, text string) ([]byte, error) {
	if !utf8.ValidString(text) {
		return nil, errors.New("the text is not UTF-8; read it with ByteArrayConverter")
	}
	return msgp.AppendString(b, text), nil
}

func appendDecimal(b []byte, t *dataType, d connect.Decimal) ([]byte, error) {
	d, exact := values.Rescale(d, t.scale)
	text := d.Unscaled.String()
	if !exact || len(strings.TrimPrefix(text, "-")) > t.precision {
		return nil, fmt.Errorf("the number does not fit DECIMAL(%d,%d); its schema's parameter %s sets the precision", t.precision, t.scale, mapping.PrecisionParameter)
	}
	return msgp.AppendString(b, decimalText(text, t.scale)), nil
}

func appendContainer(b []byte, t *dataType, s *connect.Schema, v any) (_ []byte, err error) {
	var element *connect.Schema
	if s != nil {
		element = s.Value
	}
	switch v := v.(type) {
	case *connect.Struct:
		b = msgp.AppendArrayHeader(b, uint32(len(t.fields)))
		for i, f := range t.fields {
			if b, err = appendValue(b, f.dataType, s.Fields[i].Schema, v.Values[i]); err != nil {
				return nil, values.InField(f.name, err)
			}
		}
	case []any:
		b = msgp.AppendArrayHeader(b, uint32(len(v)))
		for i := 0; i < len(v) && err == nil; i++ {
			b, err = appendValue(b, t.element, element, v[i])
		}
	case []connect.Entry:
		b = msgp.AppendArrayHeader(b, uint32(len(v)))
		for i := 0; i < len(v) && err == nil; i++ {
			if b, err = appendValue(msgp.AppendArrayHeader(b, 2), t.element.fields[0].dataType, s.Key, v[i].Key); err == nil {
				b, err = appendValue(b, t.element.fields[1].dataType, element, v[i].Value)
			}
		}
	case map[string]any:
		return appendObject(b, t, element, v)
	}
	return b, err
}

// appendObject appends a map, or an object of an inferred struct, which may lack some of its fields.
func appendObject(b []byte, t *dataType, element *connect.Schema, object map[string]any) (_ []byte, err error) {
	b = msgp.AppendMapHeader(b, uint32(len(object)))
	for name, v := range object {
		of := t.element
		if t.kind == connect.TypeStruct {
			i, _ := t.search(name)
			of = t.fields[i].dataType
		}
		if b, err = appendText(b, name); err == nil {
			b, err = appendValue(b, of, element, v)
		}
		if err != nil {
			return nil, values.InField(name, err)
		}
	}
	return b, nil
}

// eachRow calls f with the value and the size of each row.
func eachRow(rows io.Reader, f func(v any, size int) error) error {
	r := bufio.NewReaderSize(rows, 32<<10)
	var head [4]byte
	var b []byte
	for {
		if _, err := io.ReadFull(r, head[:]); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		size := int(binary.BigEndian.Uint32(head[:]))
		b = slices.Grow(b[:0], size)[:size]
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		v, _, err := msgp.ReadIntfBytes(b)
		if err == nil {
			err = f(v, size)
		}
		if err != nil {
			return err
		}
	}
}

// asFloat returns a number of a row for a column of floats, which inference also gives to integers.
func asFloat(v any) float64 {
	if n, ok := v.(int64); ok {
		return float64(n)
	}
	return v.(float64)
}
