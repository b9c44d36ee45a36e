package recordcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin/records"
)

// recordExample ends the errors about JSON that is well formed but not a record.
const recordExample = `-f json expects records such as {"key":"k","value":"v"} (see moldau put --help); to write each line as a value, omit -f json`

// jsonReader reads a sequence of JSON objects, or of arrays of them, one object at a time.
type jsonReader struct {
	decoder *json.Decoder
	limiter *recordLimiter
	lines   *lineIndex
	inArray bool
	records int
	order   orderCheck
}

// readJSON returns the records of put -f json.
func readJSON(in io.Reader, batchBytes int32, warn func(string)) recordSource {
	limiter := &recordLimiter{in: &textReader{in: in}, batchBytes: batchBytes}
	lines := &lineIndex{in: limiter}
	j := &jsonReader{decoder: json.NewDecoder(lines), limiter: limiter, lines: lines, order: orderCheck{warn: warn}}
	return j.next
}

func (j *jsonReader) next() (*kgo.Record, position, error) {
	j.records++
	j.limiter.nextRecord()
	var raw json.RawMessage
	err := j.seekRecord()
	start := j.decoder.InputOffset()
	if err == nil {
		if err = j.decoder.Decode(&raw); err == nil {
			start = j.decoder.InputOffset() - int64(len(raw))
		}
	}
	at := position{line: j.lines.lineAt(start), record: j.records}
	var syntax *json.SyntaxError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF) && j.inArray:
		return nil, at, errors.New("the input ends in the middle of a JSON value; check that it is complete")
	case errors.As(err, &syntax):
		return nil, at, fmt.Errorf("invalid JSON: %w; %s", err, recordExample)
	case err != nil:
		return nil, at, err
	}
	in, err := parseJSONRecord(raw)
	if err != nil {
		return nil, at, err
	}
	j.order.see(in, at)
	r, err := in.Record(true)
	return r, at, err
}

// seekRecord consumes the white space and the brackets of top-level arrays before the next record.
func (j *jsonReader) seekRecord() error {
	for {
		if j.decoder.More() {
			var first [1]byte
			_, _ = j.decoder.Buffered().Read(first[:]) // More has buffered it
			if j.inArray || first[0] != '[' {
				return nil
			}
		}
		// Token rejects a bracket that does not belong here, and repeats the error that stopped More.
		if _, err := j.decoder.Token(); err != nil {
			return err
		}
		j.inArray = !j.inArray
	}
}

// lineIndex maps offsets in the input to line numbers, for a decoder that reads ahead.
type lineIndex struct {
	in       io.Reader
	offset   int64   // bytes read so far
	passed   int     // line ends before the offset of the last lookup
	newlines []int64 // offsets of the later ones
}

func (l *lineIndex) Read(p []byte) (int, error) {
	n, err := l.in.Read(p)
	for i, b := range p[:n] {
		if b == '\n' {
			l.newlines = append(l.newlines, l.offset+int64(i))
		}
	}
	l.offset += int64(n)
	return n, err
}

// lineAt returns the line of an offset. Offsets must not decrease from call to call.
func (l *lineIndex) lineAt(offset int64) int {
	for len(l.newlines) > 0 && l.newlines[0] < offset {
		l.newlines = l.newlines[1:]
		l.passed++
	}
	return l.passed + 1
}

// parseJSONRecord turns one well-formed JSON value into the input for a record.
func parseJSONRecord(raw []byte) (*records.Input, error) {
	var in records.Input
	if err := records.UnmarshalInput(raw, &in); errors.Is(err, records.ErrNotRecord) {
		return nil, fmt.Errorf("%w; %s", err, recordExample)
	} else if err != nil {
		return nil, err
	}
	return &in, nil
}
