package command

import "testing"

func TestByteRate(t *testing.T) {
	for text, want := range map[string]ByteRate{"500": 500, "50MiB": 50 << 20, "2kb/s": 2000, "1Mb": 1e6, "0": 0, "-1": 0, "5M": 0, "1.5GB": 1.5e9, "": 0, "9999999999999GiB": 0} {
		var got ByteRate
		if err := got.Set(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}
