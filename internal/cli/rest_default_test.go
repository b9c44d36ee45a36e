package cli

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/cli/remote"
)

// The dialer connects to nothing. It only notes where a command wanted to go.
func TestDefaultServiceIsOnlyForDev(t *testing.T) {
	home := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(home, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("moldau/contexts.json", `{"version":3,"contexts":{"prod":{"brokers":["kafka.invalid:9092"]},"dev":{"brokers":["localhost:9092"]}}}`)
	properties := write("client.properties", "bootstrap.servers=kafka.invalid:9092\n")

	for _, service := range []struct{ command, flag, address string }{
		{"schema", "--registry", remote.DevAddress(remote.DevRegistryPort)},
		{"connect", "--url", remote.DevAddress(remote.DevConnectPort)},
	} {
		for _, c := range []struct{ env, flags, want string }{
			{want: service.address},
			{env: remote.BrokersEnv + "=localhost", want: service.address},
			{env: remote.BrokersEnv + "=SASL_SSL://127.0.0.1:9092,127.0.0.1:9093", want: service.address},
			{env: remote.BrokersEnv + "=kafka.invalid:9092", flags: "--context dev", want: service.address},
			{env: remote.BrokersEnv + "=kafka.invalid:9092", flags: service.flag + " 127.0.0.2:1", want: "127.0.0.2:1"},
			{env: remote.BrokersEnv + "=kafka.invalid:9092"},
			{env: remote.BrokersEnv + "=127.0.0.1:19092"},
			{env: remote.ContextEnv + "=prod"},
			{env: remote.BrokersEnv + "=localhost", flags: "--context prod"},
			{flags: "--command-config " + properties},
		} {
			var dialled string
			var out bytes.Buffer
			p := &Program{Stdout: &out, Stderr: &out, Environ: []string{"XDG_CONFIG_HOME=" + home, c.env}}
			p.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
				dialled = address
				return nil, errors.New("not dialled")
			}
			p.Main(t.Context(), append([]string{service.command, "ls"}, strings.Fields(c.flags)...))
			if dialled != c.want || c.want == "" && !strings.Contains(out.String(), "name it with "+service.flag) {
				t.Errorf("%s %s ls %s dialled %q, want %q: %s", c.env, service.command, c.flags, dialled, c.want, &out)
			}
		}
	}
}
