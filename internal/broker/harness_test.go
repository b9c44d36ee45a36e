package broker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testnodes"
)

type testNode = inproc.Node[*Broker]

// harness is a cluster of this package's brokers. The fixtures of each subject embed it.
type harness struct {
	*testnodes.Cluster[*Broker]
	t *testing.T
}

func newHarness(t *testing.T, settings ...string) harness {
	t.Helper()
	return harness{Cluster: testnodes.New(t, NewInProcess, settings...), t: t}
}

// addSettings applies NAME, VALUE pairs to every node that starts from now on.
func (h *harness) addSettings(settings ...string) {
	h.Settings = append(h.Settings, inproc.Settings(settings...)...)
}

func (h *harness) must(errs ...error) {
	h.t.Helper()
	testclient.Must(h.t, errors.Join(errs...))
}

// clientAt returns a client that knows one address only.
func (h *harness) clientAt(addr string, opts ...kgo.Opt) *kgo.Client {
	h.t.Helper()
	return testclient.New(h.t, slices.Concat(opts, []kgo.Opt{kgo.SeedBrokers(addr)})...)
}

// newTestBroker returns a single node with its data under /data. The test starts and stops it.
func newTestBroker(t *testing.T, fsys vfs.FS, settings ...[2]string) *Broker {
	t.Helper()
	h := newHarness(t)
	h.NoReserve = false
	n := h.AddNode(1, inproc.Combined)
	n.FS, n.Logger = fsys, slog.New(slog.DiscardHandler)
	for _, pair := range settings {
		n.Settings = append(n.Settings, inproc.Settings(pair[:]...)...)
	}
	b, err := n.NewBroker()
	testclient.Must(t, err)
	return b
}

func started(t *testing.T, fsys vfs.FS, settings ...[2]string) *Broker {
	t.Helper()
	b := newTestBroker(t, fsys, settings...)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	testclient.Must(t, b.Start(ctx))
	return b
}

func stopped(t *testing.T, b *Broker) {
	t.Helper()
	testclient.Must(t, b.Stop(context.Background()))
}

// clientOf returns a client of one broker, to be closed before that stops.
func clientOf(t *testing.T, b *Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return testclient.New(t, append(opts, kgo.SeedBrokers(b.Addr()))...)
}

// paced adds a pause to each failure of a costly check, which package wait would repeat 200 times in
// a virtual second.
func paced(check func() error) func() error {
	return func() error {
		err := check()
		if err != nil {
			time.Sleep(500 * time.Millisecond)
		}
		return err
	}
}
