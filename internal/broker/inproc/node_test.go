package inproc

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
)

// fakeBroker listens, and on its way down tries everything that a clean shutdown does.
type fakeBroker struct {
	env      Env
	addr     string
	listener net.Listener
	failed   chan error
	diskErr  error
	dialErr  error
}

func (b *fakeBroker) Start(context.Context) (err error) {
	b.listener, err = b.env.Listen("tcp", b.addr)
	return err
}

func (b *fakeBroker) Stop(context.Context) error {
	b.diskErr = b.env.FS.MkdirAll("/clean")
	_, b.dialErr = b.env.Dial(context.Background(), "tcp", b.addr)
	b.env.Logger.Info("stopping")
	b.listener.Close()
	return nil
}

func (b *fakeBroker) Failed() <-chan error { return b.failed }

func startFake(t *testing.T, logs io.Writer) (*Node[*fakeBroker], *fakeBroker) {
	t.Helper()
	c := &Cluster[*fakeBroker]{Logger: slog.New(slog.NewTextHandler(logs, nil))}
	c.New = func(cfg *config.Broker, env Env) (*fakeBroker, error) {
		return &fakeBroker{env: env, addr: cfg.Listeners[0].Address(), failed: make(chan error)}, nil
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	n, err := c.Add(1, Combined)
	if err == nil {
		err = n.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	b, _ := n.Broker()
	return n, b
}

func TestCrashCutsTheNodeOff(t *testing.T) {
	var logs strings.Builder
	n, b := startFake(t, &logs)
	client, err := net.Dial("tcp", n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := b.listener.Accept(); err != nil {
		t.Fatal(err)
	}
	n.Crash()
	if !errors.Is(b.diskErr, errCrashed) || !errors.Is(b.dialErr, errCrashed) || logs.Len() > 0 {
		t.Errorf("after the crash: disk %v, network %v, logs %q", b.diskErr, b.dialErr, logs.String())
	}
	client.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the client reads %v, want EOF", err)
	}
	if _, err := net.Dial("tcp", n.Addr); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dialing the crashed node: %v, want connection refused", err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Errorf("restarting on the same address: %v", err)
	}
}

func TestFailedNodeStopsAndReportsWhy(t *testing.T) {
	n, b := startFake(t, io.Discard)
	cause := errors.New("the disk is gone")
	b.failed <- cause
	_, _ = b.listener.Accept() // returns once the node is stopping: it dials, then closes the listener
	if err := n.Stop(); !errors.Is(err, cause) {
		t.Errorf("Stop returns %v, want %v", err, cause)
	}
}
