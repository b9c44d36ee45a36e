package onebroker

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/sim/machine"
)

const (
	topicsPerEntry = 1000
	httpAddress    = "127.1.0.0:9644"
	sessionMs      = 1_800_000 // of members, who send heartbeats only when these are measured
)

// A cluster is the real broker, all that surrounds it, and a client.
type cluster struct {
	layout
	t          *testing.T
	network    *machine.Network
	outside    *machine.Process // where followers and the client dial from
	controller *controller
	running    sync.WaitGroup

	conn     net.Conn
	response []byte // reused
}

func check(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

// newCluster starts everything but the real broker.
func newCluster(t *testing.T, l layout) *cluster {
	c := &cluster{layout: l, t: t, network: machine.NewNetwork(1), controller: startController(t)}
	t.Cleanup(c.running.Wait)
	c.outside = c.network.Start("127.0.0.1")
	c.controller.commit(l.founding()...)
	for first := 0; first < l.topics; first += topicsPerEntry {
		var records []metadata.Record
		for topic := first; topic < min(first+topicsPerEntry, l.topics); topic++ {
			records = append(records, l.creation(topic)...)
		}
		c.controller.commit(records...)
	}
	c.controller.commit(offsetsTopic()...)
	c.serve(standIn{node: controllerID, respond: c.controller.respond})
	for node := range l.others() {
		c.serve(standIn{node: node, respond: c.lead})
	}
	return c
}

func (c *cluster) startBroker() {
	cfg, err := config.New(inproc.Settings(
		"node.id", fmt.Sprint(self),
		"process.roles", "broker",
		"log.dirs", "/data",
		"listeners", "PLAINTEXT://"+addressOf(self),
		"http.listener", httpAddress,
		"controller.listener.names", "CONTROLLER",
		"controller.quorum.voters", fmt.Sprint(controllerID, "@", addressOf(controllerID)),
		"connections.max.idle.ms", fmt.Sprint(sessionMs),
		"group.initial.rebalance.delay.ms", "0",
		"group.consumer.session.timeout.ms", fmt.Sprint(sessionMs),
		"group.consumer.max.session.timeout.ms", fmt.Sprint(sessionMs),
		"offsets.retention.minutes", "1",
		"offsets.retention.check.interval.ms", "60000",
	))
	check(c.t, err)
	host := c.network.Start(hostOf(self))
	b, err := broker.New(cfg, broker.Deps{
		FS:           vfs.NewMem(),
		Listen:       host.Listen,
		Dial:         host.Dial,
		Logger:       slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		OpenFilesMax: 100_000,
		NoReserve:    true,
	})
	check(c.t, err)
	check(c.t, b.Start(c.t.Context()))
	c.t.Cleanup(func() { check(c.t, b.Stop(context.Background())) })
	c.t.Cleanup(c.outside.Kill)
	c.startFollowers()
	c.conn, err = c.outside.Dial(c.t.Context(), "tcp", addressOf(self))
	check(c.t, err)
}

// send takes a request of a flexible version. The body that it returns is valid until the next call.
func (c *cluster) send(req kmsg.Request) []byte {
	const headerBytes = 5 // the correlation id, and no tags
	_, err := c.conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 0))
	check(c.t, err)
	var size int32
	check(c.t, binary.Read(c.conn, binary.BigEndian, &size))
	c.response = slices.Grow(c.response[:0], int(size))[:size]
	_, err = io.ReadFull(c.conn, c.response)
	check(c.t, err)
	return c.response[headerBytes:]
}

func ask[R kmsg.Response](c *cluster, req kmsg.Request) R {
	resp := req.ResponseKind()
	check(c.t, resp.ReadFrom(c.send(req)))
	return resp.(R)
}

// scrape checks that the metrics have a line.
func (c *cluster) scrape(format string, args ...any) {
	client := http.Client{Transport: &http.Transport{DialContext: c.outside.Dial, DisableKeepAlives: true}}
	resp, err := client.Get("http://" + httpAddress + "/metrics")
	check(c.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	check(c.t, err)
	if line := fmt.Appendf(nil, "\n"+format+"\n", args...); !bytes.Contains(body, line) {
		c.t.Errorf("the metrics lack the line %q", line)
	}
}
