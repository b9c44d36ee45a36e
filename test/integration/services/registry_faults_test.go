package services

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/registry"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/schemas/load"
)

// A faultyRegistry is an instance behind connections to the brokers that can stall or die.
type faultyRegistry struct {
	t       *testing.T
	cluster *testcluster.Cluster
	address string // stays the same over restarts
	service *registry.Service
	stalled chanlock.Mutex
	dead    *atomic.Bool // of the current service
}

// latency makes the steps of a write take time, so that a fault can come between them.
const latency = 3 * time.Millisecond

type faultyConn struct {
	net.Conn
	stalled *chanlock.Mutex
	dead    *atomic.Bool
}

func (c faultyConn) Write(b []byte) (int, error) {
	time.Sleep(rand.N(2 * latency))
	c.stalled.Lock()
	defer c.stalled.Unlock()
	if c.dead.Load() {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(b)
}

func (in *faultyRegistry) start() error {
	l, err := sockets.Listen("tcp", in.address)
	if err != nil {
		return err
	}
	dead := new(atomic.Bool)
	dial := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := sockets.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return faultyConn{conn, &in.stalled, dead}, nil
	})
	in.address, in.dead = l.Addr().String(), dead
	in.service, err = registry.Start(l, registry.Config{
		Client: append(in.cluster.ClientOptions(""), dial), SessionTimeout: time.Second, Logger: testLogger(in.t),
	})
	return err
}

// kill ends the instance without letting it finish a transaction or leave the group.
func (in *faultyRegistry) kill() {
	in.dead.Store(true)
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = in.service.Stop(ended)
}

func TestWritesGoOnAndNoIDIsReusedOrLost(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Config("group.min.session.timeout.ms", "100"))
		var instances [2]*faultyRegistry
		var urls [2]string
		for i := range instances {
			instances[i] = &faultyRegistry{t: t, cluster: cluster, address: "127.0.0.1:0"}
			cluster.Must(instances[i].start())
			defer instances[i].kill()
			urls[i] = instances[i].service.URL()
		}
		faults := func(ctx context.Context, l *load.Load) error {
			for _, kill := range []bool{true, false} {
				writer, err := load.AwaitWriter(ctx, urls)
				if err := errors.Join(err, l.AwaitWrites(ctx, 20)); err != nil {
					return err
				}
				if in := instances[writer]; kill {
					in.kill()
					err = errors.Join(l.AwaitWrites(ctx, load.Clients+1), in.start())
				} else {
					in.stalled.Lock()
					err = l.AwaitWrites(ctx, load.Clients+1)
					in.stalled.Unlock()
				}
				if err != nil {
					return err
				}
			}
			return l.AwaitWrites(ctx, 20)
		}
		if _, err := load.Run(t.Context(), urls, faults, func() (string, error) {
			instances[0].kill()
			return urls[0], instances[0].start()
		}); err != nil {
			t.Error(err)
		}
	})
}
