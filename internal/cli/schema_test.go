package cli

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/test/harness/virtual"
)

// Every address is dialled as the one mock registry, which wants a login.
func TestRegistryGetsOnlyItsOwnCredentials(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		var logins atomic.Int32
		server := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if user, password, _ := r.BasicAuth(); user != "alice" || password != "secret" {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			logins.Add(1)
			fmt.Fprint(w, `{"compatibilityLevel":"FULL"}`)
		}))
		var out bytes.Buffer
		p := &Program{Stdout: &out, Stderr: &out, Environ: []string{"XDG_CONFIG_HOME=" + t.TempDir(), remote.PasswordEnv + "=secret"},
			Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return sockets.Dial(ctx, network, server.Listener.Addr().String())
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
	})
}
