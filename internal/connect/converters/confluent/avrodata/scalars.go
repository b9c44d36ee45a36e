package avrodata

import (
	"github.com/twmb/avro"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
)

// Primitive returns the Avro type for a type of Connect, or "" for a container.
func Primitive(t connect.Type) string {
	switch t {
	case connect.TypeInt8, connect.TypeInt16, connect.TypeInt32:
		return "int"
	case connect.TypeInt64:
		return "long"
	case connect.TypeFloat32:
		return "float"
	case connect.TypeFloat64:
		return "double"
	case connect.TypeBoolean, connect.TypeString, connect.TypeBytes:
		return string(t)
	}
	return ""
}

// LogicalType returns Avro's logical type for the name of a date, time or timestamp, and else "".
func LogicalType(name string) string {
	switch name {
	case connect.LogicalDate:
		return "date"
	case connect.LogicalTime:
		return "time-millis"
	case connect.LogicalTimestamp:
		return "timestamp-millis"
	}
	return ""
}

// debeziumUnits has the logical types that count as Debezium's numbers for dates and times do.
var debeziumUnits = map[string]string{
	"io.debezium.time.Date":           "date",
	"io.debezium.time.Time":           "time-millis",
	"io.debezium.time.MicroTime":      "time-micros",
	"io.debezium.time.NanoTime":       "time-nanos",
	"io.debezium.time.Timestamp":      "timestamp-millis",
	"io.debezium.time.MicroTimestamp": "timestamp-micros",
	"io.debezium.time.NanoTimestamp":  "timestamp-nanos",
}

// ScalarType returns Connect's type for a fixed type or a primitive other than null, and else "".
func ScalarType(n *avro.SchemaNode) connect.Type {
	switch n.Type {
	case "int":
		if narrow, _ := n.Props[mapping.TypeProperty].(string); narrow == "int8" || narrow == "int16" {
			return connect.Type(narrow)
		}
		return connect.TypeInt32
	case "long":
		return connect.TypeInt64
	case "float":
		return connect.TypeFloat32
	case "double":
		return connect.TypeFloat64
	case "fixed":
		return connect.TypeBytes
	case "boolean", "string", "bytes":
		return connect.Type(n.Type)
	}
	return ""
}
