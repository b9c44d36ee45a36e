package cli

import (
	"bytes"
	"context"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestUpgradeLeavesOtherBrokersAlone(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}}
		dir := t.TempDir()
		if err := os.WriteFile(clitest.FakeSocket(dir, remote.DevAddress(1)), nil, 0o644); err != nil { // not fenced
			t.Fatal(err)
		}
		var out bytes.Buffer
		p := &Program{Stdout: &out, Stderr: &out, Dial: func(context.Context, string, string) (net.Conn, error) { return clitest.DialFake(cfg, dir), nil }}
		status := p.Main(t.Context(), []string{"cluster", "upgrade", "-b", remote.DevAddress(1)})
		if status != command.StatusError || !strings.Contains(out.String(), "this is not a Moldau cluster") {
			t.Errorf("status %d: %s", status, out.String())
		}
	})
}
