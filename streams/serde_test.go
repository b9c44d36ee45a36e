package streams_test

import (
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/moldau/moldau/streams"
)

func roundTrip[T any](t *testing.T, serde streams.Serde[T], v T, wire string) {
	t.Helper()
	if got, err := serde.Encode([]byte("prefix"), v); string(got) != "prefix"+wire || err != nil {
		t.Errorf("%v encodes to %q, %v, want %q after the prefix", v, got, err, wire)
	}
	data := []byte(wire)
	got, err := serde.Decode(data)
	if clear(data); !reflect.DeepEqual(got, v) || err != nil {
		t.Errorf("%q decodes to %v, %v, want %v", wire, got, err, v)
	}
}

func TestSerdes(t *testing.T) {
	roundTrip(t, streams.String, "Vltava \xff", "Vltava \xff")
	roundTrip(t, streams.Bytes, []byte{1, 2}, "\x01\x02")
	roundTrip(t, streams.Int, 258, "\x00\x00\x00\x00\x00\x00\x01\x02")
	roundTrip(t, streams.Int32, -2, "\xff\xff\xff\xfe")
	roundTrip(t, streams.Int64, -2, "\xff\xff\xff\xff\xff\xff\xff\xfe")
	roundTrip(t, streams.Float64, 1.5, "\x3f\xf8\x00\x00\x00\x00\x00\x00")
	roundTrip(t, streams.Decimal, -42, "-42")
	roundTrip(t, streams.JSON[point](), point{1, 2}, `{"X":1,"Y":2}`)
}

func TestProtobuf(t *testing.T) {
	serde := streams.Protobuf[*wrapperspb.StringValue]()
	if got, err := serde.Encode(nil, wrapperspb.String("hi")); string(got) != "\x0a\x02hi" || err != nil {
		t.Errorf("encoded %q, %v", got, err)
	}
	if got, err := serde.Decode([]byte("\x0a\x02hi")); got.GetValue() != "hi" || err != nil {
		t.Errorf("decoded %v, %v", got, err)
	}
	if _, err := serde.Decode([]byte("\x0a\x09hi")); err == nil {
		t.Error("a truncated message decodes")
	}
}

func TestNumbersThatDoNotDecode(t *testing.T) {
	if _, err := streams.Int64.Decode([]byte("42")); err == nil || !strings.Contains(err.Error(), "use streams.Decimal") {
		t.Errorf("text as Int64: %v", err)
	}
	if _, err := streams.Decimal.Decode([]byte(strings.Repeat("9", 1000))); err == nil || len(err.Error()) > 120 {
		t.Errorf("a long number as Decimal: %v", err)
	}
}
