package admin

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/wire"
)

func TestReplaceAddress(t *testing.T) {
	for listeners, want := range map[string]string{
		"PLAINTEXT://:9092":                         "PLAINTEXT://gate:1",
		"INTERNAL://a:19092, EXTERNAL://[::1]:9092": "INTERNAL://a:19092,EXTERNAL://gate:1",
		"A://a:9092,B://b:9092":                     "",
		"A://a:0":                                   "",
	} {
		if got, ok := replaceAddress(listeners, 9092, "gate:1"); ok != (want != "") || ok && got != want {
			t.Errorf("%s: %s, %v; want %q", listeners, got, ok, want)
		}
	}
}

func TestSlowResponseIsNoSkew(t *testing.T) {
	for clockMs, want := range map[int64]time.Duration{7_000: -3 * time.Second, 10_000: 0, 19_000: 0, 24_000: 4 * time.Second} {
		v := visit{report: &wire.HostReport{TimeMs: clockMs}, sent: time.UnixMilli(10_000), received: time.UnixMilli(20_000)}
		if got := v.skew(); got != want {
			t.Errorf("clock at %d ms: %v, want %v", clockMs, got, want)
		}
	}
}
