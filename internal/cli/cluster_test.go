package cli

import (
	"bytes"
	"context"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// TestControllerOutOfReach: a port that is forwarded to one broker is enough, whether the controller's refuses or is silent.
func TestControllerOutOfReach(t *testing.T) {
	cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}, {ID: 2}}}
	dir := t.TempDir()
	for _, v := range cfg.Voters { // they are up
		if err := os.WriteFile(clitest.FakeSocket(dir, remote.DevAddress(int(v.ID))), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, silent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var out, errOut bytes.Buffer
			p := &Program{Stdout: &out, Stderr: &errOut, Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
				switch {
				case address == remote.DevAddress(1):
					return clitest.DialFake(cfg, dir), nil
				case silent:
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return nil, syscall.ECONNREFUSED
			}}
			status := p.Main(t.Context(), []string{"cluster", "brokers", "-b", remote.DevAddress(1)})
			if status != command.StatusOK || !strings.Contains(out.String(), "up, controller") || !strings.HasPrefix(errOut.String(), "the controller, broker 2, did not respond, so this list may be stale: ") {
				t.Errorf("silent %v: status %d, %s%s", silent, status, out.String(), errOut.String())
			}
			out.Reset()
			status = p.Main(t.Context(), []string{"cluster", "health", "-b", remote.DevAddress(1)})
			if status != command.StatusError || !strings.Contains(out.String(), "controller 2, brokers up: 2") || !strings.Contains(out.String(), "broker 2 is up but did not respond") {
				t.Errorf("silent %v: status %d, %s", silent, status, out.String())
			}
		})
	}
}
