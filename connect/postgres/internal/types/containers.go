package types

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/unchanged"
)

func (o *Options) array(of *Type) *Mapping {
	element := o.known(of)
	if element == nil {
		return nil
	}
	element.Schema.Optional = true
	codecs := pgtype.NewMap()
	return &Mapping{Schema: &connect.Schema{Type: connect.TypeArray, Value: element.Schema}, Zero: []any{}, Placeholder: o.arrayPlaceholder(of, element),
		Parse: func(text string) (_ any, err error) {
			var array pgtype.Array[pgtype.Text]
			if err := codecs.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(text), &array); err != nil {
				return nil, err
			}
			if len(array.Dims) > 1 {
				return nil, errors.New("the array has several dimensions, but its schema has one; " + cdc.AsText)
			}
			elements := make([]any, len(array.Elements))
			for i, e := range array.Elements {
				if e.Valid {
					value, elementErr := element.Parse(e.String)
					elements[i], err = value, worse(err, elementErr)
				}
			}
			if len(array.Dims) == 1 && array.Dims[0].LowerBound != 1 {
				err = worse(err, lossOfBounds)
			}
			return elements, err
		}}
}

// arrayPlaceholder has the placeholder as its only element, or else one number for each of its
// bytes. Only the arrays of numbers for which Debezium does that get one, because consumers would
// take the others for data.
func (o *Options) arrayPlaceholder(of *Type, element *Mapping) any {
	switch {
	case of.Name == "uuid":
		return []any{unchanged.UUID(o.Placeholder)}
	case element.Placeholder != nil:
		return []any{element.Placeholder}
	case of.Name == "int8":
		return bytesAs[int64](o.Placeholder)
	case of.Name == "int4", of.Name == "date" && o.Time != "connect":
		return bytesAs[int32](o.Placeholder)
	}
	return nil
}

func bytesAs[T int32 | int64](text string) (numbers []any) {
	for _, b := range []byte(text) {
		numbers = append(numbers, T(int8(b))) // Java's bytes are signed
	}
	return numbers
}

func (o *Options) hstore() *Mapping {
	if o.Hstore == "json" {
		m := o.text("Json")
		m.Parse, m.Placeholder = scanned(hstoreJSON), hstoreJSON(pgtype.Hstore{o.Placeholder: &o.Placeholder})
		return m
	}
	s := &connect.Schema{Type: connect.TypeMap, Key: &connect.Schema{Type: connect.TypeString}, Value: &connect.Schema{Type: connect.TypeString, Optional: true}}
	return &Mapping{Schema: s, Zero: map[string]any{}, Placeholder: map[string]any{o.Placeholder: o.Placeholder}, Parse: scanned(func(h pgtype.Hstore) any {
		entries := make(map[string]any, len(h))
		for key, value := range h {
			if entries[key] = nil; value != nil {
				entries[key] = *value
			}
		}
		return entries
	})}
}

func hstoreJSON(h pgtype.Hstore) any {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(map[string]*string(h)) // strings cannot fail
	return strings.TrimSpace(text.String())
}

func point() *Mapping {
	s, coordinate := cdc.Named(connect.TypeStruct, "data.geometry.Point"), &connect.Schema{Type: connect.TypeFloat64}
	s.Doc = "Geometry (POINT)"
	s.Fields = []connect.Field{{Name: "x", Schema: coordinate}, {Name: "y", Schema: coordinate},
		{Name: "wkb", Schema: &connect.Schema{Type: connect.TypeBytes, Optional: true}}, {Name: "srid", Schema: &connect.Schema{Type: connect.TypeInt32, Optional: true}}}
	convert := func(p pgtype.Point) any {
		// Well-known binary: the byte order, the type of geometry, and the coordinates.
		wkb := binary.LittleEndian.AppendUint64([]byte{1, 1, 0, 0, 0}, math.Float64bits(p.P.X))
		return &connect.Struct{Schema: s, Values: []any{p.P.X, p.P.Y, binary.LittleEndian.AppendUint64(wkb, math.Float64bits(p.P.Y)), nil}}
	}
	return &Mapping{Schema: s, Zero: convert(pgtype.Point{}), Parse: scanned(convert)}
}
