package converters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestBinaryDataConverter(t *testing.T) {
	plain := connect.Config{delegateSetting: kafka + "json.JsonConverter", delegateSetting + ".schemas.enable": "false"}
	beat := map[string]any{"ts_ms": int64(1)}
	for _, test := range []struct {
		cfg   connect.Config
		value any
		want  string
	}{
		{nil, []byte("\x00\xff"), "\x00\xff"},
		{plain, []byte("\x00\xff"), "\x00\xff"},
		{plain, beat, `{"ts_ms":1}`},
		{nil, beat, "the converter writes only bytes, not map; set " + delegateSetting},
		{connect.Config{delegateSetting: "Other"}, nil, delegateSetting + `: "Other" cannot be a delegate`},
		{connect.Config{delegateSetting: plain[delegateSetting], delegateSetting + ".schemas.enable": "2"}, nil, delegateSetting + ".schemas.enable: "},
	} {
		var got []byte
		c, err := newBinaryDataConverter(test.cfg, connect.PartValue)
		if err == nil {
			got, err = c.Encode(t.Context(), "t", connect.Data{Value: test.value})
		}
		if err != nil {
			got = fmt.Append(nil, err)
		}
		if !strings.HasPrefix(string(got), test.want) {
			t.Errorf("%v: got %q, want %q", test.cfg, got, test.want)
		}
	}
}
