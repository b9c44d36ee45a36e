package types

import (
	"fmt"
	"math"
	"net/netip"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

var (
	lossOfType = &cdc.Loss{Reason: "MariaDB logs BINARY, UUID, INET4 and INET6 alike, and the column has since been dropped or altered, " +
		"or its table renamed, so the value can only be written as bytes"}
	lossOfShape = &cdc.Loss{Reason: "the value is empty, which is no geometry; " + cdc.AsText}
)

// binary maps bytes to a string, or to themselves if encode is nil.
func (c Column) binary(encode func([]byte) string) *cdc.Mapping {
	if encode == nil {
		return plain(connect.TypeBytes, func(cell string) (any, error) { return cdc.Lossy([]byte(cell), c.uncertain, lossOfType) })
	}
	return plain(connect.TypeString, func(cell string) (any, error) { return cdc.Lossy(encode([]byte(cell)), c.uncertain, lossOfType) })
}

func (c Column) parseIdentifier(cell string) (any, error) {
	if len(cell) != identifierSizes[c.Type] {
		return nil, fmt.Errorf("%d bytes are no %s", len(cell), c.Type)
	}
	if c.Type == "uuid" {
		return fmt.Sprintf("%x-%x-%x-%x-%x", cell[:4], cell[4:6], cell[6:8], cell[8:10], cell[10:]), nil
	}
	address, _ := netip.AddrFromSlice([]byte(cell))
	return address.String(), nil
}

// wkbHeaderSize counts the byte order and the type.
const wkbHeaderSize = 5

func shapeSchema(point bool) *connect.Schema {
	wkb := cdc.Field("wkb", &connect.Schema{Type: connect.TypeBytes, Optional: point})
	srid := cdc.Field("srid", &connect.Schema{Type: connect.TypeInt32, Optional: true})
	if point {
		coordinate := &connect.Schema{Type: connect.TypeFloat64}
		s := cdc.Named(connect.TypeStruct, "data.geometry.Point")
		s.Doc = "Geometry (POINT)"
		s.Fields = []connect.Field{cdc.Field("x", coordinate), cdc.Field("y", coordinate), wkb, srid}
		return s
	}
	extensions := &connect.Schema{Type: connect.TypeMap, Optional: true, Key: cdc.String, Value: cdc.String}
	s := cdc.Named(connect.TypeStruct, "data.geometry.Geometry")
	s.Doc, s.Version = "Geometry", 2
	s.Fields = []connect.Field{wkb, srid, cdc.Field("extensions", extensions)}
	return s
}

// shape maps a geometry, which is stored as its SRID and little-endian WKB.
func (c Column) shape() *cdc.Mapping {
	point := c.Type == "point"
	s := shapeSchema(point)
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) {
		r, value := &reader{rest: []byte(cell)}, connect.NewStruct(s)
		if srid := int32(r.little(4)); srid != 0 {
			value.Set("srid", srid)
		}
		value.Set("wkb", append([]byte{}, r.rest...))
		r.take(wkbHeaderSize)
		if point {
			value.Set("x", math.Float64frombits(r.little(8)))
			value.Set("y", math.Float64frombits(r.little(8)))
		}
		return cdc.Lossy(value, r.err != nil, lossOfShape)
	}}
}

func vector() *cdc.Mapping {
	s := cdc.Named(connect.TypeArray, "data.FloatVector")
	s.Value = &connect.Schema{Type: connect.TypeFloat32}
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) {
		r, elements := &reader{rest: []byte(cell)}, make([]any, 0, len(cell)/4)
		for r.more() {
			elements = append(elements, math.Float32frombits(uint32(r.little(4))))
		}
		return elements, r.err
	}}
}
