package join

import (
	"reflect"
	"testing"

	"github.com/moldau/moldau/streams/internal/operator"
)

func checkFormat[T any](t *testing.T, serde operator.Serde[T], good map[string]T, bad ...string) {
	for wire, message := range good {
		encoded, _ := serde.Encode(nil, message)
		decoded, err := serde.Decode([]byte(wire))
		if string(encoded) != wire || err != nil || !reflect.DeepEqual(decoded, message) {
			t.Errorf("%+v: encoded as %q, want %q; decoded as %+v, %v", message, encoded, wire, decoded, err)
		}
	}
	for _, wire := range bad {
		if decoded, err := serde.Decode([]byte(wire)); err == nil {
			t.Errorf("%q was decoded as %+v", wire, decoded)
		}
	}
}

func TestSubscriptionFormat(t *testing.T) {
	checkFormat(t, SubscriptionSerde{}, map[string]Subscription{
		"\x00":  {LeftKey: []byte{}},
		"\x01k": {LeftKey: []byte("k"), Quiet: true},
		"\x02k": {LeftKey: []byte("k"), Cancel: true},
	}, "", "\x04k", "\x80k")
}

func TestResponseFormat(t *testing.T) {
	checkFormat(t, ResponseSerde{}, map[string]Response{
		"\x02\x00\x00\x00\x00":   {},
		"\x04\x00\x00\x00\x00":   {ForeignKey: []byte{}, Value: []byte{}},
		"\x01\x00\x00\x00\x01f":  {ForeignKey: []byte("f"), Quiet: true},
		"\x04\x00\x00\x00\x01fv": {ForeignKey: []byte("f"), Value: []byte("v")},
	}, "", "\x00\x00\x00\x00", "\x00\x00\x00\x00\x02f", "\x00\xff\xff\xff\xff", "\x08\x00\x00\x00\x00")
}
