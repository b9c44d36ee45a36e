//go:build linux

package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/registry"
)

// An instance runs in the test's process, behind connections to the brokers that can stall or die.
type instance struct {
	t       *testing.T
	brokers []kgo.Opt
	port    net.Listener // stays open over restarts, so that no other test takes it
	service *registry.Service
	stalled sync.RWMutex
	dead    *atomic.Bool
}

type faultyConn struct {
	net.Conn
	stalled *sync.RWMutex
	dead    *atomic.Bool
}

func (c faultyConn) Write(b []byte) (int, error) {
	c.stalled.RLock()
	defer c.stalled.RUnlock()
	if c.dead.Load() {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(b)
}

func (in *instance) url() string { return "http://" + in.port.Addr().String() }

func (in *instance) start() error {
	file, err := in.port.(*net.TCPListener).File()
	if err != nil {
		return err
	}
	defer file.Close()
	l, err := net.FileListener(file)
	if err != nil {
		return err
	}
	dead := new(atomic.Bool)
	dial := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return faultyConn{conn, &in.stalled, dead}, nil
	})
	in.dead = dead
	in.service, err = registry.Start(l, registry.Config{
		Client: append(in.brokers, dial), SessionTimeout: time.Second,
		Logger: slog.New(slog.NewTextHandler(in.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	return err
}

// kill ends the instance without letting it finish a transaction or leave the group.
func (in *instance) kill() {
	in.dead.Store(true)
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = in.service.Stop(ended)
}

func TestWritesGoOnAndNoIDIsReusedOrLost(t *testing.T) {
	cluster := embedded.Start(t, embedded.Config("group.min.session.timeout.ms", "100"))
	var instances [2]*instance
	var urls [2]string
	for i := range instances {
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer port.Close()
		instances[i] = &instance{t: t, brokers: cluster.ClientOptions(""), port: port}
		if err := instances[i].start(); err != nil {
			t.Fatal(err)
		}
		defer instances[i].kill()
		urls[i] = instances[i].url()
	}
	faults := func(ctx context.Context, l *load) error {
		for _, kill := range []bool{true, false} {
			writer, err := awaitWriter(ctx, urls)
			if err := errors.Join(err, l.awaitWrites(ctx, 20)); err != nil {
				return err
			}
			if in := instances[writer]; kill {
				in.kill()
				err = errors.Join(l.awaitWrites(ctx, clients+1), in.start())
			} else {
				in.stalled.Lock()
				err = l.awaitWrites(ctx, clients+1)
				in.stalled.Unlock()
			}
			if err != nil {
				return err
			}
		}
		return l.awaitWrites(ctx, 20)
	}
	if _, err := underLoad(t.Context(), urls, faults, func() (string, error) {
		instances[0].kill()
		return urls[0], instances[0].start()
	}); err != nil {
		t.Error(err)
	}
}
