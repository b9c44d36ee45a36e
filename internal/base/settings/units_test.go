package settings

import "testing"

func TestConvertUnits(t *testing.T) {
	for _, tt := range []struct{ name, value, want string }{
		{"retention.ms", "7d", "604800000"},
		{"log.cleaner.dedupe.buffer.size", "1MiB", "1048576"},
		{"local.retention.bytes", "1kB", "1000"},
		{"share.retry.backoff", "90s,1d", "90s,24h0m0s"},
		{"ssl.key.password", "7d", "7d"},
	} {
		values := map[string]*string{tt.name: &tt.value, "unset.ms": nil}
		if err := ConvertUnits(values); err != nil || *values[tt.name] != tt.want {
			t.Errorf("%s=%s: %s, %v; want %s", tt.name, tt.value, *values[tt.name], err, tt.want)
		}
	}
}
