package cli

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

func TestParseSubjectVersion(t *testing.T) {
	for arg, want := range map[string]subjectVersion{
		"a": {"a", serde.Latest}, "a:3": {"a", 3}, "a:latest": {"a", serde.Latest}, "urn:a": {"urn:a", serde.Latest}, "7": {"7", serde.Latest},
		"a:1:2": {"a:1", 2}, ":.staging:7": {":.staging:7", serde.Latest}, ":.staging:a:7": {":.staging:a", 7},
	} {
		if got, err := parseSubjectVersion(arg); err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", arg, got, err, want)
		}
	}
	for _, arg := range []string{"", ":1", "..:1", "a:0", "a:-1", "a:99999999999"} {
		if got, err := parseSubjectVersion(arg); err == nil {
			t.Errorf("%s is %v", arg, got)
		}
	}
}

func TestSchemaFilesAsPeopleSaveThem(t *testing.T) {
	const clean = "// Čech\nsyntax = \"proto3\";\nmessage A {}\n"
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(clean)
	for _, saved := range []string{clean, "\ufeff" + clean, strings.ReplaceAll(clean, "\n", "\r\n"), utf16} {
		file, err := (&Program{Stdin: strings.NewReader(saved)}).readSchemaFile(t.Context(), "-", "")
		if err != nil || file.text != clean || file.format != schema.Protobuf {
			t.Errorf("%q: %+v, %v", saved, file, err)
		}
	}
}

func TestDefaultRegistryIsOnlyForDev(t *testing.T) {
	for brokers, want := range map[string]bool{
		"127.0.0.1:9092": true, "localhost:9093,localhost:9092": true, "localhost:19092": false, "kafka:9092": false, "localhost:9092,kafka:9092": false,
	} {
		if got := isDevCluster(strings.Split(brokers, ",")); got != want {
			t.Errorf("%s: %v", brokers, got)
		}
	}
}

// Every address is dialled as the one mock registry, which wants a login.
func TestRegistryGetsOnlyItsOwnCredentials(t *testing.T) {
	var logins atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "alice" || password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		logins.Add(1)
		fmt.Fprint(w, `{"compatibilityLevel":"FULL"}`)
	}))
	defer server.Close()
	var out bytes.Buffer
	p := &Program{Stdout: &out, Stderr: &out, Environ: []string{"XDG_CONFIG_HOME=" + t.TempDir(), passwordEnv + "=secret"},
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
		}}
	for _, c := range []struct {
		args, want string
		logins     int32
	}{
		{"ctx add prod -b kafka.test:9092 --sasl-user alice --registry-url localhost:1 --use", "prod", 0},
		{"schema compat", "full", 1},
		{"schema compat --registry localhost:2", "needs a login; ", 0},
		{"schema compat --registry registry.test:1 --context prod", "would be sent unencrypted", 0},
		{"schema compat --registry http://alice:secret@registry.test:1", "full", 1},
		{"schema compat --registry http://bob:secret@registry.test:1", "check the user and the password", 0},
	} {
		out.Reset()
		p.Main(t.Context(), strings.Fields(c.args))
		if got := logins.Swap(0); got != c.logins || !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), "secret") {
			t.Errorf("%s: %d logins and %q; want %d and %q", c.args, got, out.String(), c.logins, c.want)
		}
	}
}
