package recordcmd

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/moldau/moldau/internal/client/admin/records"
)

// byteOrderMarks lists the encodings that text input may announce. UTF-32LE comes before UTF-16LE,
// whose mark is a prefix of its own.
var byteOrderMarks = []struct {
	mark     string
	encoding encoding.Encoding
}{
	{"\xef\xbb\xbf", encoding.Nop},
	{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// textReader drops a leading byte order mark and converts the encoding that it announces to UTF-8.
// Input without a mark is passed through unchanged.
//
// unicode.BOMOverride would wait for three bytes, and so hold back a short first line from a pipe.
type textReader struct {
	in      io.Reader
	decoded io.Reader // nil before the first Read
}

func (t *textReader) Read(p []byte) (int, error) {
	if t.decoded == nil {
		in := bufio.NewReader(t.in)
		t.decoded = in
		for _, bom := range byteOrderMarks {
			if skipPrefix(in, bom.mark) {
				t.decoded = bom.encoding.NewDecoder().Reader(in)
				break
			}
		}
	}
	return t.decoded.Read(p)
}

// skipPrefix discards prefix if the input starts with it. It waits for more input only while the
// bytes so far match.
func skipPrefix(in *bufio.Reader, prefix string) bool {
	for n := 1; n <= len(prefix); n++ {
		if head, _ := in.Peek(n); string(head) != prefix[:n] {
			return false
		}
	}
	_, _ = in.Discard(len(prefix)) // they are buffered
	return true
}

// readLines returns one record for each line of text.
func readLines(in io.Reader, splitter *keySplitter, batchBytes int32) recordSource {
	reader := bufio.NewReaderSize(&textReader{in: in}, 64<<10)
	limit := int(batchBytes) + len(splitter.separator) + len("\r\n")
	var at position
	warned, warnedOfCR := false, false
	return func() (*kgo.Record, position, error) {
		for {
			at.line++
			line, err := readLine(reader, limit)
			if errors.Is(err, bufio.ErrTooLong) {
				err = recordTooLarge(batchBytes)
			}
			if err != nil {
				return nil, at, err
			}
			if !warned && (!utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0) {
				warned = true
				splitter.warn(fmt.Sprintf("%v is not UTF-8 text; its bytes are written unchanged. Convert text in another encoding first, for example with iconv", at))
			}
			if !warned && !warnedOfCR && bytes.IndexByte(line, '\r') >= 0 {
				warnedOfCR = true
				splitter.warn(fmt.Sprintf("%v has a CR inside, which does not end a record; if lines end in CR alone, convert them first with tr '\\r' '\\n'", at))
			}
			if !splitter.skips(line) {
				return splitter.record(line, at), at, nil
			}
		}
	}
}

// readLine returns the next line without its LF or CRLF, in memory of its own. It fails with
// bufio.ErrTooLong as soon as it has read more than limit bytes. Unlike bufio.Scanner, it does not
// return the beginning of a line whose reading failed.
func readLine(reader *bufio.Reader, limit int) ([]byte, error) {
	var line []byte
	for {
		part, err := reader.ReadSlice('\n')
		if len(line)+len(part) > limit {
			return nil, bufio.ErrTooLong
		}
		line = append(line, part...)
		switch {
		case err == nil, errors.Is(err, io.EOF) && len(line) > 0:
			return bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")), nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		}
	}
}

// separatorWarnings is how many lines without a separator are reported one by one.
const separatorWarnings = 10

// keySplitter makes records of lines as --key-separator says.
type keySplitter struct {
	separator []byte // empty if lines have no keys
	warn      func(string)
	missing   int  // lines without the separator so far
	quoted    bool // a line that looks like quoted CSV was reported
}

// skips reports whether a line is a blank line of keyed input.
func (s *keySplitter) skips(line []byte) bool {
	return len(s.separator) > 0 && len(bytes.TrimSpace(line)) == 0 && !bytes.Contains(line, s.separator)
}

func (s *keySplitter) record(line []byte, at position) *kgo.Record {
	r := &kgo.Record{Partition: records.NoPartition, Value: line}
	if len(s.separator) == 0 {
		return r
	}
	if key, value, ok := bytes.Cut(line, s.separator); ok {
		r.Key, r.Value = key, value
		if !s.quoted && bytes.HasPrefix(key, []byte(`"`)) && bytes.HasSuffix(value, []byte(`"`)) {
			s.quoted = true
			s.warn(fmt.Sprintf("%v has quotes, which are written as part of the key and value; --key-separator does not read CSV, so convert such a file for -f json", at))
		}
		return r
	}
	if s.missing++; s.missing <= separatorWarnings {
		s.warn(fmt.Sprintf("%v has no key separator %q, so its key is null", at, s.separator))
	} else if s.missing == separatorWarnings+1 {
		s.warn(fmt.Sprintf("%v has no key separator either; further such lines are not reported. Check --key-separator", at))
	}
	return r
}
