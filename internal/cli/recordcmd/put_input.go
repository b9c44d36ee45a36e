package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin/records"
)

// position locates a record in the input of put. Both numbers count from 1; 0 means that the input
// format has no use for that number.
type position struct{ line, record int }

func (p position) String() string {
	switch {
	case p.line == 0:
		return fmt.Sprintf("record %d", p.record)
	case p.record == 0 || p.record == p.line:
		return fmt.Sprintf("line %d", p.line)
	}
	return fmt.Sprintf("line %d (record %d)", p.line, p.record)
}

// A recordSource returns the next record of the input and its position, or io.EOF after the last.
// With any other error, the position is that of the record that could not be read.
type recordSource func() (*kgo.Record, position, error)

// source returns the records to write, with -k, -p and -H applied. Each fits --batch-bytes, so put
// stops at an oversized record before it has sent a later one.
func (f *putFlags) source(in io.Reader, values []string, warn func(string)) (recordSource, error) {
	headers, err := f.parseHeaders()
	if err != nil {
		return nil, err
	}
	if f.partition < records.NoPartition {
		return nil, command.Usagef("--partition %d: it must be 0 or more, or -1 to partition by key", f.partition)
	}
	next, err := f.decoder(in, values, warn)
	if err != nil {
		return nil, err
	}
	return func() (*kgo.Record, position, error) {
		r, at, err := next()
		for err == nil && f.encoding.skips(r) && f.format == "" && len(values) == 0 {
			r, at, err = next()
		}
		if err != nil {
			return nil, at, err
		}
		if f.keyGiven {
			r.Key = []byte(f.key)
		}
		if f.partitionGiven {
			r.Partition = f.partition
		}
		r.Headers = append(r.Headers, headers...)
		if err := f.encoding.encode(r); err != nil {
			return nil, at, err
		}
		if records.Size(r) > int(f.batchBytesMax) {
			return nil, at, recordTooLarge(f.batchBytesMax)
		}
		return r, at, nil
	}, nil
}

// decoder chooses where the records come from and how they are decoded.
func (f *putFlags) decoder(in io.Reader, values []string, warn func(string)) (recordSource, error) {
	separator, err := unescape(f.separator)
	if err != nil {
		return nil, command.Usagef("--key-separator: %v", err)
	}
	splitter := &keySplitter{separator: []byte(separator), warn: warn}
	switch {
	case f.format != "" && (len(values) > 0 || f.null || separator != ""):
		return nil, command.Usagef("--format reads standard input; it cannot be combined with VALUE, --null or --key-separator")
	case f.null && len(values) > 0:
		return nil, command.Usagef("--null cannot be combined with VALUE")
	case f.null:
		return readValues([]string{""}, func([]byte, position) *kgo.Record { return &kgo.Record{Partition: records.NoPartition} }), nil
	case len(values) > 0:
		return readValues(values, splitter.record), nil
	case f.format == "json":
		return readJSON(in, f.batchBytesMax, warn), nil
	case f.format != "":
		return readFormat(in, f.format, f.batchBytesMax)
	}
	return readLines(in, splitter, f.batchBytesMax), nil
}

// readValues returns one record for each argument of the command line.
func readValues(values []string, record func([]byte, position) *kgo.Record) recordSource {
	var at position
	return func() (*kgo.Record, position, error) {
		if at.record == len(values) {
			return nil, at, io.EOF
		}
		at.record++
		return record([]byte(values[at.record-1]), at), at, nil
	}
}

// readFormat decodes a franz-go record format, byte for byte.
func readFormat(in io.Reader, format string, batchBytes int32) (recordSource, error) {
	if strings.HasSuffix(format, `\n`) || strings.HasSuffix(format, "\n") {
		in = &endedLines{in: in}
	}
	limited := &recordLimiter{in: in, batchBytes: batchBytes}
	reader, err := kgo.NewRecordReader(limited, format)
	if err != nil {
		return nil, command.Usagef("--format: %v", err)
	}
	_, headerFormat, _ := strings.Cut(format, "%h{")
	headerValues := strings.Contains(headerFormat, "%v")
	var at position
	return func() (*kgo.Record, position, error) {
		at.record++
		limited.nextRecord()
		r, err := readFormatted(reader, headerValues)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("the input ends in the middle of the record; check that it matches --format")
		}
		return r, at, err
	}, nil
}

// readFormatted reads one record. The library returns nil both for an empty field and for one that
// the format lacks, which would turn an empty value into a tombstone. So the record starts with
// values that no input can produce: those that are still there afterwards are not in the format.
func readFormatted(reader *kgo.RecordReader, headerValues bool) (*kgo.Record, error) {
	unread, noTime := []byte{}, time.Unix(0, 1)
	r := &kgo.Record{Key: unread, Value: unread, Timestamp: noTime, Partition: records.NoPartition}
	if err := reader.ReadRecordInto(r); err != nil {
		return nil, err
	}
	for _, field := range []*[]byte{&r.Key, &r.Value} {
		if *field == nil {
			*field = []byte{}
		} else if len(*field) == 0 {
			*field = nil
		}
	}
	for i := range r.Headers {
		if headerValues && r.Headers[i].Value == nil {
			r.Headers[i].Value = []byte{}
		}
	}
	if r.Timestamp.Equal(noTime) {
		r.Timestamp = time.Time{}
		return r, nil
	}
	return r, records.CheckTimestamp(r.Timestamp.UnixMilli())
}

func recordTooLarge(batchBytes int32) error {
	return fmt.Errorf("the record is too large for a batch of %d bytes; raise --batch-bytes, and max.message.bytes of the topic", batchBytes)
}

// encodedFactor is how many times larger than a record its text may be. JSON needs up to six bytes
// for one.
const encodedFactor = 8

// recordLimiter bounds the input that a decoder consumes for one record. Bytes that the decoder read
// ahead are not charged to the next record, so a record within the limit is never rejected.
type recordLimiter struct {
	in         io.Reader
	batchBytes int32
	left       int64
}

func (l *recordLimiter) nextRecord() { l.left = encodedFactor * int64(l.batchBytes) }

func (l *recordLimiter) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, fmt.Errorf("the record does not end within %d bytes of input (%d times --batch-bytes); check that the input matches --format, or raise --batch-bytes",
			encodedFactor*int64(l.batchBytes), encodedFactor)
	}
	n, err := l.in.Read(p[:min(int64(len(p)), l.left)])
	l.left -= int64(n)
	return n, err
}

// interruptible reads what in does until ctx is done. A read of a terminal or of a pipe would go on until something comes.
type interruptible struct {
	ctx   context.Context
	in    io.Reader
	ahead *io.PipeReader // nil before the first Read: the input may be for others
}

func (r *interruptible) Read(p []byte) (int, error) {
	if r.ahead == nil {
		out, in := io.Pipe()
		r.ahead = out
		context.AfterFunc(r.ctx, func() { in.CloseWithError(command.ErrInterrupted) })
		go func() {
			_, err := io.Copy(in, r.in)
			in.CloseWithError(err)
		}()
	}
	return r.ahead.Read(p)
}

// endedLines reads what another reader does, and the line end that may be missing behind the last line.
type endedLines struct {
	in   io.Reader
	open bool // the last byte was no line end
}

func (l *endedLines) Read(p []byte) (int, error) {
	n, err := l.in.Read(p)
	switch {
	case n > 0:
		l.open = p[n-1] != '\n'
		if errors.Is(err, io.EOF) {
			err = nil // it comes again
		}
	case errors.Is(err, io.EOF) && l.open && len(p) > 0:
		p[0], l.open = '\n', false
		return 1, nil
	}
	return n, err
}
