package format

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/values"
)

const maxLine = 64 << 20

func (f Format) appendLine(b []byte, d connect.Data) ([]byte, error) {
	if f.Kind == JSON {
		if d.Value == nil {
			return append(b, "null\n"...), nil
		}
		text, err := converters.JSON(d)
		return append(append(b, text...), '\n'), err
	}
	start := len(b)
	switch v := d.Value.(type) {
	case []byte:
		b = append(b, v...)
	case string:
		b = append(b, v...)
	default:
		return nil, fmt.Errorf("the format takes bytes or text, not %s; use ByteArrayConverter, or another format", values.TypeName(v))
	}
	size := len(b) - start
	if b = append(b, f.Separator...); bytes.Index(b[start:], []byte(f.Separator)) != size {
		return nil, fmt.Errorf("it contains the separator %q, so it would be read as two records; set format.bytearray.separator, or use AvroFormat", f.Separator)
	}
	return b, nil
}

func writeLines(w io.Writer, codec string, rows io.Reader) error {
	if codec != "gzip" {
		_, err := io.Copy(w, rows)
		return err
	}
	zipper := gzip.NewWriter(w)
	if _, err := io.Copy(zipper, rows); err != nil {
		return err
	}
	return zipper.Close()
}

type lineReader struct {
	json  bool
	lines *bufio.Scanner
	line  int
	bytes *connect.Schema
}

func openLines(f Format, file io.Reader) (_ Reader, err error) {
	if f.Codec == "gzip" {
		if file, err = gzip.NewReader(file); err != nil {
			return nil, fmt.Errorf("it is not a gzip file: %w", err)
		}
	}
	r := &lineReader{json: f.Kind == JSON, bytes: &connect.Schema{Type: connect.TypeBytes, Optional: true}}
	separator := []byte(f.Separator)
	if r.json {
		file, separator = transform.NewReader(file, unicode.BOMOverride(transform.Nop)), []byte("\n")
	}
	r.lines = bufio.NewScanner(file)
	r.lines.Buffer(nil, maxLine)
	r.lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if i := bytes.Index(data, separator); i >= 0 {
			return i + len(separator), data[:i], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	})
	return r, nil
}

func (r *lineReader) Read() (connect.Data, error) {
	// After an error of the file, the scanner still returns the partial line before it.
	for r.lines.Scan() && r.lines.Err() == nil {
		r.line++
		if !r.json {
			return connect.Data{Schema: r.bytes, Value: bytes.Clone(r.lines.Bytes())}, nil
		}
		if text := bytes.TrimSpace(r.lines.Bytes()); len(text) > 0 {
			v, err := converters.FromJSON(nil, text)
			if err != nil {
				return connect.Data{}, fmt.Errorf("line %d is not one JSON value: %w", r.line, err)
			}
			return connect.Data{Value: v}, nil
		}
	}
	switch err := r.lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return connect.Data{}, fmt.Errorf("line %d is longer than %d MiB", r.line+1, maxLine>>20)
	case err != nil:
		return connect.Data{}, fmt.Errorf("after line %d: %w", r.line, err)
	}
	return connect.Data{}, io.EOF
}

func (*lineReader) Close() error { return nil }
