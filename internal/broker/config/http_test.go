package config

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
)

func TestHTTPListener(t *testing.T) {
	load := func(pairs ...string) (*Broker, error) {
		entries := []settings.Entry{{Name: "node.id", Value: "1"}, {Name: "log.dirs", Value: "/data"}, {Name: "listeners", Value: "PLAINTEXT://127.0.0.1:9092"}}
		for i := 0; i < len(pairs); i += 2 {
			entries = append(entries, settings.Entry{Name: pairs[i], Value: pairs[i+1]})
		}
		return New(entries)
	}
	for value, want := range map[string]string{"": "", ":8080": ":8080", "[::1]:0": "[::1]:0", "127.0.0.2:9092": "127.0.0.2:9092"} {
		if b, err := load("http.listener", value); err != nil || b.HTTP.Address != want {
			t.Errorf("http.listener=%s: got %v, want the address %q", value, err, want)
		}
	}
	for _, c := range [][]string{
		{"is not HOST:PORT", "http.listener", "8080"},
		{"is not HOST:PORT", "http.listener", "http://localhost:8080"},
		{"is not HOST:PORT", "http.listener", ":65536"},
		{"not a valid IPv4 address", "http.listener", "1.2.3.400:80"},
		{"HTTP needs a port of its own", "http.listener", ":9092"},
		{"HTTPS also needs http.tls.key.file", "http.listener", ":80", "http.tls.certificate.file", "a.pem"},
		{"HTTPS also needs http.tls.certificate.file", "http.listener", ":80", "http.tls.key.file", "a.pem"},
	} {
		if _, err := load(c[1:]...); err == nil || !strings.Contains(err.Error(), c[0]) {
			t.Errorf("%v: got %v, want %q", c[1:], err, c[0])
		}
	}
}
