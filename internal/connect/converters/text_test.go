package converters

import (
	"reflect"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestTextConverter(t *testing.T) {
	c := open(t, "Text")
	for _, test := range []struct {
		value any
		want  []byte
	}{
		{nil, nil},
		{"", []byte{}},
		{`say "hi"`, []byte(`say "hi"`)},
		{[]byte{0, 0xff}, []byte{0, 0xff}},
		{int64(7), []byte("7")},
		{[]any{"a", true}, []byte(`["a",true]`)},
	} {
		if got, err := c.Encode(t.Context(), "t", connect.Data{Value: test.value}); err != nil || !reflect.DeepEqual(got, test.want) {
			t.Errorf("%#v is written as %q, %v; want %q", test.value, got, err, test.want)
		}
	}
	if got, err := c.Decode(t.Context(), "t", []byte(`{"a": 1}`)); err != nil || got.Value != `{"a": 1}` {
		t.Errorf("JSON is read as %#v, %v; want its text", got.Value, err)
	}
}
