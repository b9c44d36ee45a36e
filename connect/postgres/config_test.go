package postgres

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres/internal/capture"
)

func loadWith(more ...string) (*capture.Config, error) {
	raw := map[string]string{"database.hostname": "127.0.0.1", "database.user": "u", "database.dbname": "d", "topic.prefix": "p"}
	for i := 0; i < len(more); i += 2 {
		raw[more[i]] = more[i+1]
	}
	cfg, err := Source.Settings.Parse(raw)
	if err != nil {
		return nil, err
	}
	return load(&connect.Connector{Config: cfg, OpenFile: os.OpenFile})
}

func TestInvalidConfigNamesTheSetting(t *testing.T) {
	for _, settings := range [][]string{
		{"database.hostname", "/run/postgresql"},
		{"database.port", "70000"},
		{"database.sslrootcert", filepath.Join(t.TempDir(), "absent")},
		{"database.sslrootcert", "config_test.go"},
		{"database.sslkey", "config_test.go"},
		{"topic.prefix", "a b"},
		{"slot.name", "a; DROP"},
		{"plugin.name", "test_decoding"},
		{"snapshot.mode", "custom"},
		{"skipped.operations", "c,x"},
		{"table.include.list", "a)|(b"},
		{"table.exclude.list", "a", "table.include.list", "b"},
		{"message.key.columns", "public.t"},
		{"unavailable.value.placeholder", "hex:zz"},
		{"column.mask.with.three.chars", "public.t.secret"},
		{"column.mask.hash.v2.CRC.with.salt.x", "public.t.secret"},
		{"column.truncate.to.3.chars", "("},
		{"replica.identity.autoset.values", "public.t:ALL"},
		{"signal.consumer.security.protocol", "SSL", "signal.enabled.channels", "kafka"},
		{"heartbeat.action.query", "SELECT 1"},
		{"skip.messages.without.change", "true"},
		{"database.channelBinding", "require"},
		{"database.exclude.list", "shop"},
		{"table.whitelist", "public.t", "table.include.list", "public.u"},
		{"topic.prefix", ""},
		{"database.server.name", "a b", "topic.prefix", ""},
	} {
		if _, err := loadWith(settings...); err == nil || !strings.HasPrefix(err.Error(), settings[0]+": ") {
			t.Errorf("%q: got %v", settings, err)
		}
	}
	if _, err := loadWith("max.queue.size", "1", "database.tcpKeepAlive", "true", "database.server.name", "old", "snapshot.fetch.size", "1", "skip.messages.without.change", "FALSE", "heartbeat.interval.ms", "0"); err != nil {
		t.Errorf("settings that change nothing: %v", err)
	}
}

func TestFormerNamesHaveTheirEffect(t *testing.T) {
	cfg, err := loadWith("topic.prefix", "", "database.server.name", "old", "schema.blacklist", "hr", "table.whitelist", `.*\.t`)
	if err != nil {
		t.Fatal(err)
	}
	if includes := cfg.Capture.Includes; cfg.Events.Prefix != "old" || !includes("public", "t") || includes("public", "u") || includes("hr", "t") {
		t.Errorf("the prefix is %q, or a filter has no effect", cfg.Events.Prefix)
	}
	if cfg, err = loadWith("database.server.name", "not a prefix"); err != nil || cfg.Events.Prefix != "p" {
		t.Errorf("topic.prefix does not take precedence: %v", err)
	}
}

func TestFiltersMatchWholeNamesInAnyCase(t *testing.T) {
	cfg, err := loadWith("table.include.list", `.*\.orders, public.x{1\,2}`, "schema.exclude.list", "old", "message.key.columns", "public.t:b,a.*")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"public.Orders": true, "public.orders2": false, "old.orders": false, "public.xx": true, "public.xxx": false} {
		if schema, table, _ := strings.Cut(name, "."); cfg.Includes(schema, table) != want {
			t.Errorf("%s: want %t", name, want)
		}
	}
	if key, err := cfg.Events.KeyColumns("public.t", []string{"a1", "b", "c"}); err != nil || !slices.Equal(key, []string{"b", "a1"}) {
		t.Errorf("got the key %q, %v", key, err)
	}
	if _, err := cfg.Events.KeyColumns("public.t", []string{"a1"}); err == nil {
		t.Error("a key column may be missing")
	}
}

func TestSSLModesVerifyWhatTheySay(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	root := filepath.Join(t.TempDir(), "root.pem")
	if err := os.WriteFile(root, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		mode, root, host string
		accepted         bool
	}{
		{"require", "", "localhost", true},
		{"verify-ca", "", "127.0.0.1", false},
		{"verify-ca", root, "localhost", true},
		{"verify-full", root, "localhost", false},
		{"verify-full", root, "127.0.0.1", true},
	} {
		cfg, err := loadWith("database.sslmode", c.mode, "database.sslrootcert", c.root, "database.hostname", c.host)
		if err != nil || len(cfg.Server.TLS) != 1 {
			t.Fatalf("%+v: %v", c, err)
		}
		conn, err := tls.Dial("tcp", server.Listener.Addr().String(), cfg.Server.TLS[0])
		if (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
		if err == nil {
			conn.Close()
		}
	}
}
