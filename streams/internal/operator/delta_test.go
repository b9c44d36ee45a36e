package operator

import "testing"

type text struct{}

func (text) Encode(dst []byte, v string) ([]byte, error) { return append(dst, v...), nil }
func (text) Decode(data []byte) (string, error)          { return string(data), nil }

func FuzzDeltaSerde(f *testing.F) {
	for _, seed := range []string{"", "\x00", "\x01\x00\x00\x00\x01a", "\x02b", "\x03\x00\x00\x00\x01ab", "\x01\xff\xff\xff\xff", "\x04"} {
		f.Add([]byte(seed))
	}
	serde := DeltaSerde[string]{text{}}
	f.Fuzz(func(t *testing.T, data []byte) {
		delta, err := serde.Decode(data)
		if err != nil {
			return
		}
		encoded, err := serde.Encode([]byte("prefix"), delta)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := serde.Decode(encoded[len("prefix"):]); again != delta || err != nil {
			t.Errorf("%+v came back as %+v, %v", delta, again, err)
		}
	})
}
