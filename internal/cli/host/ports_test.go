package host

import (
	"context"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

func TestControllersTakeFreePorts(t *testing.T) {
	env := &command.Env{Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		if address != remote.DevAddress(9096) && address != remote.DevAddress(65535) {
			return nil, syscall.ECONNREFUSED
		}
		conn, _ := net.Pipe()
		return conn, nil
	}}
	if got, err := ControllerPorts(t.Context(), env, 9092, 3); err != nil || !slices.Equal(got, []int{9095, 9097, 9098}) {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := ControllerPorts(t.Context(), env, 65530, 3); err == nil {
		t.Errorf("controllers on %v, with only two free ports left", got)
	}
}
