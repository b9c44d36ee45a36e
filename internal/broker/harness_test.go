package broker

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/storage/vfs"
)

type testNode = inproc.Node[*Broker]

// harness is an inproc.Cluster whose errors fail the test. Its nodes stop when the test ends.
type harness struct {
	*inproc.Cluster[*Broker]
	t *testing.T
	// settings are NAME, VALUE pairs for every node that starts from now on.
	settings []string
	// clientOptions are for every client.
	clientOptions []kgo.Opt
}

func newHarness(t *testing.T, settings ...string) harness {
	c := &inproc.Cluster[*Broker]{New: NewInProcess, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	c.NoReserve = true // in memory, a reserve costs more than the rest of a node; tests that fill a disk ask for it
	atEnd(t, func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return harness{Cluster: c, t: t, settings: settings}
}

// atEnd is t.Cleanup for a function that refers to nodes. Package testing keeps the cleanups of parallel tests until
// all of those have ended, and with them the nodes' disks, which are in memory.
func atEnd(t *testing.T, cleanup func()) {
	t.Cleanup(func() {
		cleanup()
		cleanup = nil
	})
}

func (h *harness) add(id int, roles config.Roles) *testNode {
	h.t.Helper()
	n, err := h.Add(id, roles)
	if err != nil {
		h.t.Fatal(err)
	}
	return n
}

func (h *harness) reserveAddr() string {
	h.t.Helper()
	addr, err := h.ReserveAddr()
	if err != nil {
		h.t.Fatal(err)
	}
	return addr
}

// startNodes starts nodes at the same time and returns once all serve clients.
func (h *harness) startNodes(nodes ...*testNode) {
	h.t.Helper()
	h.Settings = inproc.Settings(h.settings...)
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	if err := inproc.Start(ctx, nodes...); err != nil {
		h.t.Fatal(err)
	}
}

func (h *harness) stopNodes(nodes ...*testNode) {
	h.t.Helper()
	if err := inproc.Stop(nodes...); err != nil {
		h.t.Error(err)
	}
}

// clientAt returns a client that knows one address only.
func (h *harness) clientAt(addr string, opts ...kgo.Opt) *kgo.Client {
	h.t.Helper()
	cl, err := kgo.NewClient(slices.Concat(h.clientOptions, opts, []kgo.Opt{kgo.SeedBrokers(addr)})...)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(cl.Close)
	return cl
}

// newTestBroker returns a single node with its data under /data. The test starts and stops it.
func newTestBroker(t *testing.T, fsys vfs.FS, settings ...[2]string) *Broker {
	t.Helper()
	h := newHarness(t)
	h.NoReserve = false
	n := h.add(1, inproc.Combined)
	n.FS, n.Logger = fsys, slog.New(slog.DiscardHandler)
	for _, pair := range settings {
		n.Settings = append(n.Settings, inproc.Settings(pair[:]...)...)
	}
	b, err := n.NewBroker()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func started(t *testing.T, fsys vfs.FS, settings ...[2]string) *Broker {
	t.Helper()
	b := newTestBroker(t, fsys, settings...)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := b.Start(ctx); err != nil {
		t.Fatal(err)
	}
	return b
}

func stopped(t *testing.T, b *Broker) {
	t.Helper()
	if err := b.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
}

// clientOf returns a client of one broker, to be closed before that stops.
func clientOf(t *testing.T, b *Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addr()))...)
	if err != nil {
		t.Fatal(err)
	}
	return cl
}
