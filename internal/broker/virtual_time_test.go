package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/sim/machine"
)

// inVirtualTime runs a test on a cluster with a simulated network and clock, so that a busy machine
// cannot cause an election, fence a broker or make a request time out. Do not call t.Parallel:
// under the race detector, the other tests would be left with one processor.
func inVirtualTime(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		host := startHost(t)
		c := newCluster(t)
		c.runOn(host)
		test(t, c)
	})
}

// startHost returns a machine of a simulated network. It must be started first, so that it ends last.
func startHost(t *testing.T) *machine.Process {
	host := machine.NewNetwork(1).Start("127.0.0.1")
	atEnd(t, host.Kill)
	return host
}

// runOn puts the nodes and clients that start from now on onto a simulated machine.
func (h *harness) runOn(host *machine.Process) {
	h.clientOptions = []kgo.Opt{kgo.Dialer(host.Dial)}
	h.New = func(cfg *config.Broker, env inproc.Env) (*Broker, error) {
		env.Listen, env.Dial = host.Listen, host.Dial
		return NewInProcess(cfg, env)
	}
}
