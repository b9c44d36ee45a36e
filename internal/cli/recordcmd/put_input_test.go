package recordcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/client/admin/records"
)

func TestPutInput(t *testing.T) {
	for _, c := range []struct {
		rule   string
		flags  putFlags
		in     string
		values []string
		want   string
	}{
		{"lines", putFlags{}, "a\n\nb c\r\nlast", nil, "null=a null= null=b c null=last"},
		{"nothing", putFlags{}, "", nil, ""},
		{"values", putFlags{}, "unread", []string{"a", ""}, "null=a null="},
		{"a key for all", putFlags{key: "k", keyGiven: true}, "a\nb\n", nil, "k=a k=b"},
		{"an empty key", putFlags{keyGiven: true}, "a", nil, "=a"},
		{"a separator", putFlags{separator: "::"}, "k::v::w\nx\n::y\n", nil, "k=v::w null=x =y"},
		{"a separator that is no text", putFlags{separator: `\t`}, "k\tv\nx\\ty\n", nil, `k=v null=x\ty`},
		{"a separator of all kinds", putFlags{separator: `%k\\\x3a{`}, `a%k\:{b`, nil, "a=b"},
		{"a tombstone", putFlags{key: "k", keyGiven: true, null: true}, "unread", nil, "k=null"},
		{"a partition", putFlags{partition: 3, partitionGiven: true}, "a", nil, "null=a@3"},
		{"headers", putFlags{headers: []string{"a=b=c", "d="}}, "x", nil, "null=x[a=b=c][d=]"},
		{"a format", putFlags{format: `%k %v\n`}, "k v\nl w\n", nil, "k=v l=w"},
		{"a format without the last line end", putFlags{format: `%k %v\n`}, "k v\nl w", nil, "k=v l=w"},
		{"a format over several lines", putFlags{format: "%k\n%v\n"}, "k\nv\nl\nw", nil, "k=v l=w"},
		{"a format with partitions", putFlags{format: `%p %v\n`}, "2 v\n", nil, "null=v@2"},
		{"CRLF", putFlags{separator: ":"}, "a:1\r\nb:x\ry\r\nc:\r", nil, "a=1 b=x\ry c="},
		{"a byte order mark", putFlags{separator: ":"}, "\ufeffa:1\na:2\n", nil, "a=1 a=2"},
		{"only a byte order mark", putFlags{}, "\ufeff", nil, ""},
		{"the beginning of a byte order mark", putFlags{}, "\xef\xbb", nil, "null=\xef\xbb"},
		{"UTF-16LE", putFlags{separator: ":"}, "\xff\xfe\xfc\x00:\x00\x3d\xd8\x00\xde\r\x00\n\x00", nil, "ü=😀"},
		{"UTF-16BE", putFlags{}, "\xfe\xff\x00\xfc\x00\n\x00b", nil, "null=ü null=b"},
		{"UTF-32LE", putFlags{}, "\xff\xfe\x00\x00\xfc\x00\x00\x00\n\x00\x00\x00", nil, "null=ü"},
		{"UTF-32BE", putFlags{}, "\x00\x00\xfe\xff\x00\x00\x00\xfc", nil, "null=ü"},
		{"blank lines of keyed input", putFlags{separator: ":"}, "a:1\n\n \t\r\nb:\n\n", nil, "a=1 b="},
		{"a line that is only the separator", putFlags{separator: `\t`}, "\t\n", nil, "="},
		{"a format is byte-exact", putFlags{format: `%k:%v\n`}, "\ufeffa:1\r\n", nil, "\ufeffa=1\r"},
		{"empty fields of a format", putFlags{format: `%k\t%v\n`}, "k\t\n\tv\n\t\n", nil, "k= =v ="},
		{"empty fields of a sized format", putFlags{format: `%K %V %k%v\n`}, "0 0 \n", nil, "="},
		{"fields that a format lacks", putFlags{format: `%k %%p %%v\n`}, "k %p %v\n", nil, "k=null"},
		{"an empty header of a format", putFlags{format: `%H %h{%k=%v;}\n`}, "2 a=;b=c;\n", nil, "null=null[a=][b=c]"},
		{"a timestamp of a format", putFlags{format: `%d %v\n`}, "0 a\n9223372036854 b\n", nil, "null=a~0 null=b~9223372036854"},
		{"JSON with null and empty fields", putFlags{format: "json"}, `{}{"key":null,"value":null}{"key":"","value_base64":""}`, nil, "null=null null=null ="},
		{"JSON with base64", putFlags{format: "json"}, `{"topic":"t","offset":7,"value_base64":"//4="}`, nil, "null=\xff\xfe"},
		{"JSON as key and value", putFlags{format: "json"}, `{"key":7,"value":{ "n": [1.50, 12345678901234567890, "<a b>"] }}{"value":false}`, nil,
			`7={"n":[1.50,12345678901234567890,"<a b>"]} null=false`},
		{"JSON arrays", putFlags{format: "json"}, "[{\"value\":\"a\"},\n {\"value\":\"b\"}]\n[]\n{\"value\":\"c\"}[{\"value\":\"d\"}]", nil, "null=a null=b null=c null=d"},
		{"JSON of other tools", putFlags{format: "json"}, `{"value":"v","headers":[{"key":"h","value":"x"},{"name":""}],"timestamp":5}`, nil, "null=v~5[h=x][=null]"},
		{"JSON with escapes", putFlags{format: "json"}, `{"value":"\ufffd\ud83d\ude00\\ud800"}`, nil, "null=\ufffd😀\\ud800"},
		{"JSON as Windows saves it", putFlags{format: "json"}, "\ufeff{\"value\":\"a\"}\r\n\r\n", nil, "null=a"},
		{"JSON in UTF-16", putFlags{format: "json"}, "\xff\xfe{\x00}\x00", nil, "null=null"},
		{"JSON", putFlags{format: "json"}, `{"key":"k","value":"v","partition":2}{"value":"w"}`, nil, "k=v@2 null=w"},
		{"JSON without its partitions", putFlags{format: "json", partition: records.NoPartition, partitionGiven: true}, `{"value":"v","partition":2}`, nil, "null=v"},
	} {
		for _, in := range []io.Reader{strings.NewReader(c.in), iotest.OneByteReader(strings.NewReader(c.in))} {
			if got, _, err := decodeAll(c.flags, in, c.values...); err != nil || got != c.want {
				t.Errorf("%s: %q, %v; want %q", c.rule, got, err, c.want)
			}
		}
	}
}

// decodeAll returns the records of an input as KEY=VALUE@PARTITION~TIMESTAMP[HEADER=VALUE], up to the
// first error. --batch-bytes defaults to 1024.
func decodeAll(flags putFlags, in io.Reader, values ...string) (listed string, warnings []string, err error) {
	flags.batchBytesMax = cmp.Or(flags.batchBytesMax, 1024)
	next, err := flags.source(in, values, func(w string) { warnings = append(warnings, w) })
	if err != nil {
		return "", nil, err
	}
	var all []string
	for {
		r, at, err := next()
		if errors.Is(err, io.EOF) {
			return strings.Join(all, " "), warnings, nil
		}
		if err != nil {
			return strings.Join(all, " "), warnings, fmt.Errorf("%v: %w", at, err)
		}
		text := orNullText(r.Key) + "=" + orNullText(r.Value)
		if r.Partition != records.NoPartition {
			text += fmt.Sprintf("@%d", r.Partition)
		}
		if !r.Timestamp.IsZero() {
			text += fmt.Sprintf("~%d", r.Timestamp.UnixMilli())
		}
		for _, h := range r.Headers {
			text += fmt.Sprintf("[%s=%s]", h.Key, orNullText(h.Value))
		}
		all = append(all, text)
	}
}

func orNullText(b []byte) string {
	if b == nil {
		return "null"
	}
	return string(b)
}

func TestPutRejectsInput(t *testing.T) {
	const good = `{"value":"v"}` + "\n"
	for _, c := range []struct{ format, in, want string }{
		{"", "a\n" + strings.Repeat("x", 1025) + "\nb\n", "line 2: the record is too large for a batch of 1024 bytes; raise --batch-bytes"},
		{`%k\t%v\n`, "k\tv\nl", "record 2: the input ends in the middle of the record"},
		{`%d %v\n`, "9223372036855 v\n", "record 1: timestamp 9223372036855 is out of range"},
		{"json", `{"timestamp_ms":1700000000000000}`, "line 1: timestamp 1700000000000000 is out of range"},
		{"json", `{"timestamp_ms":-62135596800000}`, "line 1: timestamp -62135596800000 is out of range"},
		{"json", `{"timestamp_ms":1,"timestamp":1}`, "line 1: timestamp_ms and timestamp are both set"},
		{"json", good + `{"id":1}`, `line 2: unknown field "id"; -f json expects records such as`},
		{"json", good + "\n\nhello", "line 4 (record 2): invalid JSON: invalid character 'h'"},
		{"json", "[\n{},\n{\n\"id\":1\n}]", `line 3 (record 2): unknown field "id"`},
		{"json", good + `{"value":"v"` + "\n" + good, "line 2: invalid JSON"},
		{"json", good + `{"value":"v"`, "line 2: the input ends in the middle of a JSON value"},
		{"json", `[{}`, "line 1 (record 2): the input ends in the middle of a JSON value"},
		{"json", `[{},`, "line 1 (record 2): the input ends in the middle of a JSON value"},
		{"json", `[{}}`, "line 1 (record 2): invalid JSON"},
		{"json", `{}]`, "line 1 (record 2): invalid JSON"},
		{"json", `null`, "line 1: the JSON value is not an object"},
		{"json", `[[{}]]`, "line 1: the JSON value is not an object"},
		{"json", good + "{\"value\":\"M\xfcnchen\"}", "line 2: the JSON is not valid UTF-8; convert"},
		{"json", `{"key":"\ud83d"}`, `line 1: key has a \u escape that is half of a surrogate pair`},
		{"json", `{"value":"\ud83d\ude00\ude00x"}`, `line 1: value has a \u escape`},
		{"json", `{"headers":[{"name":"a"},{"value":"x"}]}`, "line 1: header 2: it has no name; write"},
		{"json", `{"headers":[{"name":"a","key":"b"}]}`, "line 1: header 1: name and key are both set"},
		{"json", `{"headers":[{"name":"h","value":"a","value_base64":"YQ=="}]}`, "line 1: header 1: value and value_base64 are both set"},
		{"json", `{"headers":{"h":"x"}}`, `line 1: field "headers" must be an array such as`},
		{"json", `{"partition":"1"}`, `line 1: field "partition" must be an integer of at most 32 bits, not a JSON string`},
		{"json", `{"key":"a","key_base64":"YQ=="}`, "line 1: key and key_base64 are both set"},
		{"json", `{"value_base64":"?"}`, "line 1: value_base64 is not valid base64"},
	} {
		if _, _, err := decodeAll(putFlags{format: c.format}, strings.NewReader(c.in)); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%.60q: %v; want %s", c.in, err, c.want)
		}
	}
}

func TestPutWarnsOfInput(t *testing.T) {
	for _, c := range []struct {
		in   string
		want []string
	}{
		{"a:1\n\nb:ü\n", nil},
		{"a:1\n\nb\n", []string{`line 3 has no key separator ":", so its key is null`}},
		{"a:1\nb:\xfc\nc:\xfc\n", []string{"line 2 is not UTF-8 text"}},
		{"a\x00:\x001\x00", []string{"line 1 is not UTF-8 text"}},
		{strings.Repeat("x\n", 100), append(slices.Repeat([]string{"line "}, 10), "line 11 has no key separator either; further")},
	} {
		_, got, err := decodeAll(putFlags{separator: ":"}, strings.NewReader(c.in))
		if err != nil || !slices.EqualFunc(got, c.want, strings.HasPrefix) {
			t.Errorf("%.20q: %q, %v; want %q", c.in, got, err, c.want)
		}
	}
}

func TestPutLimitsEndlessRecords(t *testing.T) {
	const limit = "the record does not end within 8192 bytes of input"
	for _, c := range []struct{ format, begin, fill, want string }{
		{"", "", "\x00", "line 1: the record is too large"},
		{"json", `{"value":"`, "x", "line 1: " + limit},
		{"json", `[`, " ", "line 1: " + limit},
		{`%v\n`, "", "x", "record 1: " + limit},
		{`%v`, "", "x", "record 1: " + limit},
		{`%V{big32}%v`, "\x7f\xff\xff\xff", "x", "record 1: " + limit},
	} {
		rest := &clitest.RepeatedInput{Text: c.fill}
		_, _, err := decodeAll(putFlags{format: c.format}, io.MultiReader(strings.NewReader(c.begin), rest))
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || rest.BytesRead > 128<<10 {
			t.Errorf("format %q: %v after %d bytes; want %s", c.format, err, rest.BytesRead, c.want)
		}
	}
}

// The limit is per record, and leaves room for the most verbose encoding of the largest record.
func TestPutLimitAdmitsLargeRecords(t *testing.T) {
	value := strings.Repeat("\x01", 1024)
	for format, line := range map[string]string{
		"":          value + "\r\n",
		"json":      `{"value":"` + strings.Repeat(`\u0001`, 1024) + "\"}\n",
		`%v{hex}\n`: strings.Repeat("01", 1024) + "\n",
	} {
		got, _, err := decodeAll(putFlags{format: format}, strings.NewReader(strings.Repeat(line, 50)))
		if err != nil || got+" " != strings.Repeat("null="+value+" ", 50) {
			t.Errorf("format %q: %d bytes, %v", format, len(got), err)
		}
	}
}
