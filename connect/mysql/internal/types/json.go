package types

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The types in MySQL's binary JSON.
const (
	jsonSmallObject = iota
	jsonLargeObject
	jsonSmallArray
	jsonLargeArray
	jsonLiteral
	jsonInt16
	jsonUint16
	jsonInt32
	jsonUint32
	jsonInt64
	jsonUint64
	jsonDouble
	jsonString
	jsonOpaque = 15
)

const (
	// depthMax is above the server's limit of 100.
	depthMax = 200
	// growthMax bounds the text for a byte of a document. Only entries that share a value can exceed it.
	growthMax = 16
)

var jsonLiterals = []string{"null", "true", "false"}

// A printer turns binary JSON into the text that the server makes of it.
type printer struct {
	out          []byte
	limit, depth int
}

func appendDocument(out, document []byte) ([]byte, error) {
	if len(document) == 0 { // what a NOT NULL column without a default gets
		return append(out, "null"...), nil
	}
	p := printer{out: out, limit: len(out) + growthMax*len(document)}
	err := p.value(int(document[0]), document[1:])
	return p.out, err
}

// value prints the value with which data starts.
func (p *printer) value(kind int, data []byte) error {
	r := &reader{rest: data}
	switch kind {
	case jsonSmallObject, jsonSmallArray:
		return p.container(data, 2, kind == jsonSmallObject)
	case jsonLargeObject, jsonLargeArray:
		return p.container(data, 4, kind == jsonLargeObject)
	case jsonLiteral:
		if i, ok := r.index(len(jsonLiterals)); ok {
			p.out = append(p.out, jsonLiterals[i]...)
		}
	case jsonInt16, jsonInt32, jsonInt64:
		p.out = strconv.AppendInt(p.out, r.signed(2<<((kind-jsonInt16)/2)), 10)
	case jsonUint16, jsonUint32, jsonUint64:
		p.out = strconv.AppendUint(p.out, r.little(2<<((kind-jsonUint16)/2)), 10)
	case jsonDouble:
		f := math.Float64frombits(r.little(8))
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return errMalformed
		}
		p.out = appendJSONDouble(p.out, f)
	case jsonString:
		p.out = appendQuoted(p.out, readVarying(r))
	case jsonOpaque:
		code := r.int(1)
		r.fail(p.opaque(code, &reader{rest: readVarying(r)}))
	default:
		return errMalformed
	}
	return r.err
}

func readVarying(r *reader) []byte {
	length, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail(errMalformed)
	}
	r.take(size)
	return r.take(int(length))
}

// container prints an object or array: the count, the size, the places of the keys, and the types and
// places of the values. Each of these numbers has width bytes.
func (p *printer) container(data []byte, width int, object bool) error {
	entries := &reader{rest: data}
	count := entries.int(width)
	entries.take(width)
	brackets, keys := "[]", &reader{}
	if object {
		brackets, keys.rest = "{}", entries.take(count*(width+2))
	}
	p.depth++
	p.out = append(p.out, brackets[0])
	for i := 0; i < count && entries.err == nil; i++ {
		if p.depth > depthMax || len(p.out) > p.limit {
			return errMalformed
		}
		if i > 0 {
			p.out = append(p.out, ", "...)
		}
		if object {
			key := &reader{rest: data}
			key.take(keys.int(width))
			p.out = append(appendQuoted(p.out, key.take(keys.int(2))), ": "...)
			entries.fail(key.err)
		}
		entries.fail(p.entry(data, entries.int(1), entries.take(width)))
	}
	p.out = append(p.out, brackets[1])
	p.depth--
	return entries.err
}

// entry prints a value of a container. One that fits is stored instead of its place.
func (p *printer) entry(container []byte, kind int, place []byte) error {
	switch {
	case kind >= jsonLiteral && (kind <= jsonUint16 || kind <= jsonUint32 && len(place) == 4):
		return p.value(kind, place)
	case len(place) == 0 || littleEndian(place) > uint64(len(container)):
		return errMalformed
	}
	return p.value(kind, container[littleEndian(place):])
}

// opaque prints a value of an SQL type that JSON lacks.
func (p *printer) opaque(code int, r *reader) error {
	const codeVarString, lineBytes = 253, 57
	var text []byte
	switch code {
	case codeDecimal:
		precision, scale := r.int(1), r.int(1)
		p.out = appendDecimal(p.out, r, precision, scale)
		return r.err
	case codeDate:
		text = unpackDatetime(r.signed(8)).appendDate(nil)
	case codeOldTime:
		text = unpackTime(r.signed(8)).appendTime(nil, 6)
	case codeOldDatetime, codeOldTimestamp:
		text = unpackDatetime(r.signed(8)).appendDatetime(nil, 6)
	case codeVarString:
		text = r.rest
	default:
		text = fmt.Appendf(nil, "base64:type%d:", code)
		for line := range slices.Chunk(r.rest, lineBytes) {
			text = append(base64.StdEncoding.AppendEncode(text, line), '\n')
		}
		text = bytes.TrimSuffix(text, []byte("\n"))
	}
	p.out = appendQuoted(p.out, text)
	return r.err
}

func appendJSONDouble(out []byte, f float64) []byte {
	size, whole := math.Abs(f), f == math.Trunc(f)
	switch {
	case size >= 1e15 && whole || size < 1e-15 && f != 0:
		return append(out, strings.Replace(strconv.FormatFloat(f, 'e', -1, 64), "+", "", 1)...)
	case whole:
		return strconv.AppendFloat(out, f, 'f', 1, 64)
	}
	return strconv.AppendFloat(out, f, 'f', -1, 64)
}

var shortEscapes = [256]byte{'"': '"', '\\': '\\', '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

func appendQuoted(out, text []byte) []byte {
	out = append(out, '"')
	for _, c := range text {
		switch {
		case shortEscapes[c] != 0:
			out = append(out, '\\', shortEscapes[c])
		case c < ' ':
			out = fmt.Appendf(out, `\u%04x`, c)
		default:
			out = append(out, c)
		}
	}
	return append(out, '"')
}

// compact removes the spaces between the tokens of a JSON cell.
func compact(text string) string {
	var out strings.Builder
	out.Grow(len(text))
	start, inString := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case c == ' ' && !inString:
			out.WriteString(text[start:i])
			start = i + 1
		}
	}
	out.WriteString(text[start:])
	return out.String()
}
