package format

import (
	"io"
	"strings"

	"github.com/moldau/moldau/connect"
)

// A Kind is a file format, named by its usual extension.
type Kind string

// The formats.
const (
	JSON    Kind = "json"
	Bytes   Kind = "bin"
	Text    Kind = "txt" // Bytes with another extension
	Avro    Kind = "avro"
	Parquet Kind = "parquet"
)

// A Format is a kind of file with its options.
type Format struct {
	Kind Kind
	// Codec is one of AvroCodecs or ParquetCodecs, or for lines "gzip" or "none".
	Codec string
	// Separator ends each line of Bytes and Text.
	Separator string
}

// OfClass returns the kind that one of Confluent's format classes stands for, whatever its package.
func OfClass(class string) (Kind, bool) {
	kind, ok := map[string]Kind{
		"JsonFormat": JSON, "ByteArrayFormat": Bytes, "StringFormat": Text, "AvroFormat": Avro, "ParquetFormat": Parquet,
	}[class[strings.LastIndexByte(class, '.')+1:]]
	return kind, ok
}

// OfName returns the format of a file by its extension. The Kind is empty if that is unknown.
func OfName(name string) (f Format) {
	name, zipped := strings.CutSuffix(name, ".gz")
	if zipped {
		f.Codec = "gzip"
	}
	switch kind := Kind(name[strings.LastIndexByte(name, '.')+1:]); kind {
	case JSON, Bytes, Text, Avro, Parquet:
		f.Kind = kind
	case "jsonl", "ndjson":
		f.Kind = JSON
	}
	return f
}

// Extension returns the end of a file's name, from the dot.
func (f Format) Extension() string {
	switch {
	case f.Kind == Parquet && f.Codec == "gzip":
		return ".gz.parquet"
	case f.Kind == Parquet && f.Codec != "none":
		return "." + f.Codec + ".parquet"
	case f.Codec == "gzip":
		return "." + string(f.Kind) + ".gz"
	}
	return "." + string(f.Kind)
}

// Typed reports whether the files have a schema.
func (f Format) Typed() bool { return f.Kind == Avro || f.Kind == Parquet }

// Write writes a file. rows has the bytes of the rows that were added to table.
func (f Format) Write(w io.Writer, table Table, rows io.Reader) error {
	switch f.Kind {
	case Avro:
		return writeAvro(w, f.Codec, table.final(), rows)
	case Parquet:
		return writeParquet(w, f.Codec, table.final(), rows)
	}
	return writeLines(w, f.Codec, rows)
}

// A Reader reads the values of a file.
type Reader interface {
	// Read returns io.EOF after the last value.
	Read() (connect.Data, error)
	Close() error
}

// Open returns a reader of a file, which may have been written by another program.
func (f Format) Open(file *io.SectionReader) (Reader, error) {
	switch f.Kind {
	case Avro:
		return openAvro(file)
	case Parquet:
		return openParquet(file)
	}
	return openLines(f, file)
}
