package types

import (
	"fmt"
	"slices"
)

// The codes of types in the log.
const (
	codeTiny, codeShort, codeLong, codeFloat, codeDouble, codeLongLong, codeInt24 = 1, 2, 3, 4, 5, 8, 9
	codeOldTimestamp, codeOldTime, codeOldDatetime                                = 7, 11, 12
	codeDate, codeYear, codeTimestamp, codeDatetime, codeTime                     = 10, 13, 17, 18, 19
	codeVarchar, codeBit, codeVector, codeJSON, codeDecimal                       = 15, 16, 242, 245, 246
	codeEnum, codeSet, codeBlob, codeString, codeGeometry                         = 247, 248, 252, 254, 255
	codeCompressedBlob, codeCompressedVarchar                                     = 140, 141
)

// The tags of a table map's optional metadata.
const (
	tagSigns = iota + 1
	tagUsualCollation
	tagCollations
	tagNames
	tagSetMembers
	tagEnumMembers
	tagShapes
	tagKey
	tagKeyWithPrefixes
	tagUsualChoiceCollation
	tagChoiceCollations
)

const columnsMax = 1 << 16

var (
	integerSizes = map[byte]int{codeTiny: 1, codeShort: 2, codeInt24: 3, codeLong: 4, codeLongLong: 8}
	typeNames    = map[byte]string{
		codeTiny: "tinyint", codeShort: "smallint", codeInt24: "mediumint", codeLong: "int", codeLongLong: "bigint", codeYear: "year",
		codeFloat: "float", codeDouble: "double", codeDecimal: "decimal", codeBit: "bit",
		codeDate: "date", codeTime: "time", codeDatetime: "datetime", codeTimestamp: "timestamp",
		codeString: "binary", codeVarchar: "varbinary", codeCompressedVarchar: "varbinary",
		codeEnum: "enum", codeSet: "set", codeJSON: "json", codeGeometry: "geometry", codeVector: "vector",
	}
	blobNames  = map[int]string{1: "tinyblob", 2: "blob", 3: "mediumblob", 4: "longblob"}
	shapeNames = map[int]string{0: "geometry", 1: "point", 2: "linestring", 3: "polygon",
		4: "multipoint", 5: "multilinestring", 6: "multipolygon", 7: "geometrycollection"}
)

// A TableMap is the log's description of a table.
type TableMap struct {
	Database, Table string
	// Full says that it was written with binlog_row_metadata=FULL, which a decoder needs.
	Full bool

	fields []field
}

// A field is a column, and how the log stores it. Until a decoder has looked up the collation, the
// column of a character type is described as its binary twin.
type field struct {
	Column
	code byte
	// size counts the bytes of a value or, if that varies, of the length before it.
	size        int
	collationID int
	labels      []string // the members in the column's character set
	padded      int      // the size of a value whose last zero bytes the log leaves out
	oneZero     bool     // queries show -0 as 0
	hidden      bool
}

// ParseTable reads a TABLE_MAP event, from the database's name up to the checksum.
func (s *Server) ParseTable(data []byte) (*TableMap, error) {
	r, m := &reader{rest: data}, &TableMap{}
	for _, name := range []*string{&m.Database, &m.Table} {
		*name = string(r.counted())
		r.take(1)
	}
	m.readFields(r)
	for r.more() {
		tag := r.int(1)
		part := &reader{rest: r.counted()}
		m.readOptional(tag, part, s.MariaDB)
		if part.more() {
			part.fail(errMalformed)
		}
		r.fail(part.err)
	}
	if r.err != nil {
		return nil, fmt.Errorf("decoding the definition of table %s.%s: %w", m.Database, m.Table, r.err)
	}
	return m, nil
}

func (m *TableMap) readFields(r *reader) {
	codes := r.counted()
	metadata := &reader{rest: r.counted()}
	nullable := r.bitmap(len(codes))
	if len(codes) > columnsMax {
		r.fail(errMalformed)
		return
	}
	for i, code := range codes {
		f := field{Column: Column{Type: typeNames[code], NotNull: !nullable.has(i)}, code: code, size: integerSizes[code]}
		f.readMetadata(metadata)
		if f.size > 8 || f.code == codeDecimal && f.Scale > f.Length || f.code != codeDecimal && f.Scale > 6 {
			metadata.fail(errMalformed)
		}
		m.fields = append(m.fields, f)
	}
	r.fail(metadata.err)
}

func (f *field) readMetadata(r *reader) {
	switch f.code {
	case codeFloat, codeDouble, codeJSON, codeGeometry, codeVector:
		f.size = r.int(1)
	case codeBlob, codeCompressedBlob:
		f.size = r.int(1)
		f.Type = blobNames[f.size]
	case codeTime, codeDatetime, codeTimestamp:
		f.Scale = r.int(1)
	case codeDecimal:
		f.Length, f.Scale = r.int(1), r.int(1)
	case codeBit:
		f.Length = r.int(1) + 8*r.int(1)
		f.size = (f.Length + 7) / 8
	case codeVarchar:
		f.setLength(r.int(2))
	case codeCompressedVarchar:
		f.setLength(r.int(2))
		f.Length-- // a value's header
	case codeString:
		code, length := r.int(1), r.int(1)
		if code == codeEnum || code == codeSet {
			f.code, f.Type, f.size = byte(code), typeNames[byte(code)], length
		} else { // two more bits of the length are in the code, inverted
			f.setLength(length | ^code&0x30<<4)
		}
	case codeOldTime, codeOldDatetime, codeOldTimestamp:
		f.unreadable = oldFormat
	default:
		if f.Type == "" {
			r.fail(fmt.Errorf("a column has the unknown type %d; exclude the table", f.code))
		}
	}
}

func (f *field) setLength(bytes int) {
	f.Length, f.size = bytes, 1
	if bytes > 255 {
		f.size = 2
	}
}

// of returns the fields of some families. Each part of the optional metadata counts only certain ones.
func (m *TableMap) of(wanted ...family) (fields []*field) {
	for i := range m.fields {
		if slices.Contains(wanted, m.fields[i].family()) {
			fields = append(fields, &m.fields[i])
		}
	}
	return fields
}

func (m *TableMap) readOptional(tag int, r *reader, mariaDB bool) {
	switch tag {
	case tagSigns:
		readSigns(r, m.of(integers, floats, decimals))
	case tagUsualCollation, tagCollations:
		collated := m.of(octets, vectors)
		if mariaDB {
			collated = m.of(octets, shapes)
		}
		readCollations(r, collated, tag == tagUsualCollation)
	case tagUsualChoiceCollation, tagChoiceCollations:
		readCollations(r, m.of(choices), tag == tagUsualChoiceCollation)
	case tagNames:
		m.Full = true
		for i := range m.fields {
			m.fields[i].Name = string(r.counted())
		}
	case tagSetMembers:
		m.readLabels(r, codeSet)
	case tagEnumMembers:
		m.readLabels(r, codeEnum)
	case tagShapes:
		for _, f := range m.of(shapes) {
			f.Type = shapeNames[r.packed()]
		}
	case tagKey, tagKeyWithPrefixes:
		m.readKey(r, tag == tagKeyWithPrefixes)
	default:
		r.rest = nil
	}
}

func readSigns(r *reader, fields []*field) {
	signs := r.bitmap(len(fields))
	for i, f := range fields {
		f.Unsigned = signs.has(i^7) && f.code != codeYear // this bitmap starts with the highest bit
	}
}

// readCollations reads one for each field, or the usual one and the exceptions.
func readCollations(r *reader, fields []*field, withUsual bool) {
	if !withUsual {
		for _, f := range fields {
			f.collationID = r.packed()
		}
		return
	}
	usual := r.packed()
	for _, f := range fields {
		f.collationID = usual
	}
	for r.more() {
		if i, ok := r.index(len(fields)); ok {
			fields[i].collationID = r.packed()
		}
	}
}

func (m *TableMap) readLabels(r *reader, code byte) {
	for _, f := range m.of(choices) {
		if f.code != code {
			continue
		}
		for left := r.packed(); left > 0 && r.err == nil; left-- {
			f.labels = append(f.labels, string(r.counted()))
		}
	}
}

func (m *TableMap) readKey(r *reader, withPrefixes bool) {
	for place := 1; r.more(); place++ {
		if i, ok := r.index(len(m.fields)); ok {
			m.fields[i].Key = place
		}
		if withPrefixes {
			r.packed()
		}
	}
}
