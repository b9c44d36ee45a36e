package types

import "strings"

// A Column is a column of a table. The catalog and the log give deeply equal ones for a table that
// has not been altered in between.
type Column struct {
	Name string
	// Key is the place in the primary key from 1, or 0. Without one, the first unique index of NOT NULL columns counts.
	Key     int
	NotNull bool
	// Type is DATA_TYPE of information_schema.
	Type     string
	Unsigned bool
	// Length counts the characters of CHAR and VARCHAR, the bytes of BINARY and VARBINARY, the bits of BIT,
	// and the digits of DECIMAL. Scale counts the digits after the point of DECIMAL and of times.
	Length, Scale int
	// Members are those of an ENUM or SET as the catalog shows them, with "?" for what utf8mb3 lacks.
	Members []string
	// Charset and Collation are empty unless the values are characters.
	Charset, Collation string

	encoding *charset
	// These are not in the log.
	preset preset
	scaled bool // FLOAT(M,D)
	// uncertain says that the catalog no longer has a column which the log describes as it does other types.
	uncertain bool
	// unreadable says why the log's values cannot be decoded.
	unreadable string
}

// A family has the types whose cells have the same form.
type family uint8

const (
	unknown family = iota
	integers
	floats
	decimals
	bits
	dates
	times
	characters
	octets
	choices
	documents
	shapes
	vectors
	identifiers // MariaDB's, which the log describes as BINARY
)

var families = map[string]family{
	"tinyint": integers, "smallint": integers, "mediumint": integers, "int": integers, "bigint": integers, "year": integers,
	"float": floats, "double": floats, "decimal": decimals, "bit": bits,
	"date": dates, "datetime": dates, "timestamp": dates, "time": times,
	"char": characters, "varchar": characters, "tinytext": characters, "text": characters, "mediumtext": characters, "longtext": characters,
	"binary": octets, "varbinary": octets, "tinyblob": octets, "blob": octets, "mediumblob": octets, "longblob": octets,
	"enum": choices, "set": choices, "json": documents, "vector": vectors,
	"geometry": shapes, "point": shapes, "linestring": shapes, "polygon": shapes,
	"multipoint": shapes, "multilinestring": shapes, "multipolygon": shapes, "geometrycollection": shapes,
	"uuid": identifiers, "inet4": identifiers, "inet6": identifiers,
}

// identifierSizes are in bytes.
var identifierSizes = map[string]int{"uuid": 16, "inet6": 16, "inet4": 4}

func (c Column) family() family { return families[c.Type] }

// asInCatalog replaces what information_schema cannot show.
func asInCatalog(member string) string {
	return strings.Map(func(r rune) rune {
		if r >= 0xfffd {
			return '?'
		}
		return r
	}, member)
}
