package schema

import "fmt"

// Format is the language of a schema, spelled as in the registry's API.
type Format string

// The formats.
const (
	Avro     Format = "AVRO"
	Protobuf Format = "PROTOBUF"
	JSON     Format = "JSON"
)

// Limits of every format. docs/reference/registry.md lists them.
const (
	// TextBytesMax bounds the text of one schema.
	TextBytesMax = 4 << 20
	// NestingMax bounds how deep brackets nest in the text of a schema.
	NestingMax = 256
	// ReferenceDepthMax bounds a chain of references.
	ReferenceDepthMax = 100
	// ImportsMax and ImportBytesMax bound all that a schema refers to, directly or not.
	ImportsMax     = 1000
	ImportBytesMax = 32 << 20
)

// OutputBytesMax bounds what a value of this many bytes is converted to. A name or a default can be
// long and take no room in the input.
func OutputBytesMax(input int) int64 { return 16<<20 + outputBytesPerByte*int64(input) }

const outputBytesPerByte = 64

// ErrOutputTooLong is the error for a value beyond OutputBytesMax.
var ErrOutputTooLong = fmt.Errorf("the value expands to more than %d times its length", outputBytesPerByte)

// A Source is all that is needed to parse a schema.
type Source struct {
	Format Format
	Text   string
	// Imports are the schemas that Text refers to, directly or not. Each comes after those that it
	// refers to, and names are unique.
	Imports []Import
}

// An Import is a schema under the name by which others refer to it: the full name of an Avro type,
// the path in a Protobuf import, or the URL in a $ref.
type Import struct{ Name, Text string }

// A Schema is a parsed schema. It is immutable and safe for concurrent use.
//
// A payload is what follows the schema id in a record. For Protobuf it starts with the message
// indexes. Payloads are untrusted: time and memory stay proportional to their length.
type Schema interface {
	// Canonical returns the text that the registry stores and compares. It does not depend on
	// whitespace, line ends or a byte order mark, and parses to the same schema.
	Canonical() string
	// Normalized is Canonical with the differences removed that have no meaning, such as the order of
	// properties. Its result is canonical too.
	Normalized() string
	// Incompatibilities returns why this schema cannot read all data written with writer, which has
	// the same format. It is empty if it can.
	Incompatibilities(writer Schema) []Incompatibility

	// Validate returns an error that names the place if payload is not a value of the schema.
	Validate(payload []byte) error
	// AppendJSON appends the value of payload to dst as compact JSON, as people would write it.
	AppendJSON(dst, payload []byte) ([]byte, error)
	// AppendPayload is the reverse of AppendJSON. message is the name of a Protobuf message, or "" for
	// the first. A field that the schema would drop is an error.
	AppendPayload(dst, json []byte, message string) ([]byte, error)
	// Within returns the same schema, whose Validate, AppendJSON and AppendPayload ask reserve for the
	// memory that they take. It is safe for concurrent use if reserve is.
	Within(reserve Reserve) Schema
}

// An Incompatibility is one reason why a reader's schema cannot read a writer's data.
type Incompatibility struct {
	// Kind is the name that Confluent's registry has for it, such as TYPE_MISMATCH.
	Kind string
	// Path is the place in the schemas.
	Path string
	// Message is a sentence that names the field. It has the placeholders Reader and Writer, because
	// the direction of the check decides which of the two is the new schema.
	Message string
}

// The placeholders in Incompatibility.Message. Each stands for a word such as "new" or "old".
const (
	Reader = "{reader}"
	Writer = "{writer}"
)

// IncompatibilitiesMax bounds the reasons that one check of Avro or JSON Schema lists.
const IncompatibilitiesMax = 1000

// TooComplex is the result of a check that was abandoned. The schemas then count as incompatible.
func TooComplex(path string) Incompatibility {
	return Incompatibility{
		Kind:    "TOO_COMPLEX",
		Path:    path,
		Message: "the " + Reader + " schema and the " + Writer + " schema take too many steps to compare",
	}
}
