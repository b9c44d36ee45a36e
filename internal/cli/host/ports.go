package host

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// Listening reports whether a process accepts connections at a port of dev. Trying to bind it would
// miss a listener on the wildcard address on some systems.
func Listening(ctx context.Context, env *command.Env, port int) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := env.DialTCP(ctx, remote.DevAddress(port))
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// ControllerPorts checks that the brokers' ports are free, and returns the next free ones after them.
// Without the check, the readiness probe could take another cluster on those ports for this one.
func ControllerPorts(ctx context.Context, env *command.Env, first, count int) ([]int, error) {
	var free []int
	for port := first; port <= math.MaxUint16 && len(free) < count; port++ {
		switch taken, broker := Listening(ctx, env, port), port < first+count; {
		case broker && taken:
			return nil, fmt.Errorf("cannot start the cluster: %s is already in use, perhaps by another broker; stop that process, or choose %d free ports in a row with --port",
				remote.DevAddress(port), count)
		case !broker && !taken:
			free = append(free, port)
		}
	}
	if len(free) < count {
		return nil, fmt.Errorf("cannot start the cluster: there are no %d free ports for the controllers above %d; choose a lower --port", count, first+count-1)
	}
	return free, nil
}
