package units

import (
	"strings"
	"testing"
	"time"
)

func TestConvert(t *testing.T) {
	for _, tt := range []struct{ name, value, want, problem string }{
		{name: "retention.ms", value: "7d", want: "604800000"},
		{name: "retention.ms", value: " 1d 12h ", want: "129600000"},
		{name: "retention.ms", value: "2 Weeks", want: "1209600000"},
		{name: "retention.ms", value: "0.1d", want: "8640000"},
		{name: "retention.ms", value: "7m", want: "420000"},
		{name: "log.retention.hours", value: "1w", want: "168"},
		{name: "offsets.retention.minutes", value: "1d", want: "1440"},
		{name: "retention.bytes", value: "1GB", want: "1000000000"},
		{name: "segment.bytes", value: "1.5 gib", want: "1610612736"},
		{name: "leader.replication.throttled.rate", value: "10MB/s", want: "10000000"},

		{name: "retention.ms", value: "-1", want: "-1"},
		{name: "retention.ms", value: "9223372036854775807", want: "9223372036854775807"},
		{name: "retention.ms", value: "${env:RETENTION}", want: "${env:RETENTION}"},
		{name: "share.retry.backoff", value: "1s", want: "1s"},

		{name: "retention.ms", value: "1M", problem: "minutes or months"},
		{name: "retention.ms", value: "1y", problem: "differ in length"},
		{name: "retention.ms", value: "1GB", problem: "must be a duration"},
		{name: "retention.ms", value: "1,5d", problem: "must be a duration"},
		{name: "retention.ms", value: "-1ms", problem: "negative"},
		{name: "retention.ms", value: "999999d", problem: "too large"},
		{name: "log.retention.hours", value: "90m", problem: "whole number of hours"},
		{name: "retention.bytes", value: "1g", problem: "write GB or GiB"},
		{name: "retention.bytes", value: "10Mb", problem: "bits or bytes; write MB"},
		{name: "leader.replication.throttled.rate", value: "1Gib/s", problem: "bits or bytes; write GiB"},
		{name: "retention.bytes", value: "7d", problem: "number of bytes"},
		{name: "retention.bytes", value: "1GB/s", problem: "number of bytes"},
		{name: "retention.bytes", value: "0.1KiB", problem: "whole number of bytes"},
		{name: "retention.bytes", value: "8388608TiB", problem: "too large"},
	} {
		got, err := OfName(tt.name).Convert(tt.value)
		if got != tt.want || (err == nil) != (tt.problem == "") || err != nil && !strings.Contains(err.Error(), tt.problem) {
			t.Errorf("%s=%s: %q, %v; want %q, %q", tt.name, tt.value, got, err, tt.want, tt.problem)
		}
	}
}

// FuzzParse checks that no input panics, and that Go's durations keep their meaning.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"0", "-0", "1h30m", "-1.5s", ".5m", "1.s", "+3µs", "7d", "1.5GiB", "", "-", "15", "-9223372036854775808ns"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if n, err := ParseByteRate(text); err == nil && n < 0 {
			t.Errorf("%q is %d bytes", text, n)
		}
		got, err := ParseDuration(text)
		want, goErr := time.ParseDuration(text)
		rounding := time.Duration(strings.Count(text, ".")) // Go rounds each fraction by itself
		if goErr == nil && len(text) <= 30 && (err != nil || (got-want).Abs() > rounding) {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	})
}
