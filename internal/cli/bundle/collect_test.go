package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

// collectOnlyNodes leaves out the summaries, which wait out their time in a sick cluster.
func collectOnlyNodes(t *testing.T, opts Options) unpacked {
	t.Helper()
	seeds, _, err := opts.Brokers.Connection()
	must(t, err)
	var packed bytes.Buffer
	c := &collector{Options: opts, archive: newArchive(&packed, &opts), seedErr: errors.New("no metadata")}
	m, err := c.close(c.collectNodes(t.Context(), seeds))
	must(t, err)
	return unpackArchive(t, m, &packed)
}

func TestNodesAreCollectedThroughOneBrokerWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, controllerOnly, controllerOnly, controllerOnly, brokerOnly, brokerOnly)
	must(t, inproc.Start(t.Context(), c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[4]))
	must(t, c.Nodes[3].Start(t.Context())) // last, so that it knows of all others
	c.Nodes[1].Crash()
	c.Nodes[2].Crash()
	opts := optionsFor(c.Nodes[3].Addr, nil)
	opts.Brokers.Env.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != c.Nodes[3].Addr {
			return nil, errors.New("no route")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	u := collectOnlyNodes(t, opts)
	for _, id := range []int{1, 4, 5} {
		u.has(fmt.Sprintf("nodes/%d/status.json", id), fmt.Sprintf(`"node": %d`, id))
		u.has(fmt.Sprintf("nodes/%d/log.jsonl", id), `"msg"`)
		u.has(fmt.Sprintf("nodes/%d/metrics.txt", id), "moldau_")
	}
	u.lacks("nodes/2/", "asked through another node")
	u.lacks("nodes/3/", "asked through another node")
}

func TestEveryNodeChecksTheRight(t *testing.T) {
	t.Parallel()
	c := newCluster(t, controllerOnly, brokerOnly, brokerOnly)
	c.Nodes[2].Settings = inproc.Settings("super.users", "User:guest")
	c.start(t, append(secured, clusterSecret(t))...)
	opts := optionsFor(c.Nodes[1].Addr, loginOf("guest"))
	u := collect(t.Context(), t, opts)
	u.has("nodes/3/log.jsonl", `"msg"`)
	u.lacks("nodes/1/", "lacks the ALTER permission")
	u.lacks("nodes/2/", "lacks the ALTER permission")
	u.lacks("cluster/", "that this user may describe")

	asking := collector{Options: opts}
	for _, n := range c.Nodes[1:] {
		_, err := asking.ask(t.Context(), n.Addr, debugapi.Request{Node: 1, Part: debugapi.PartLog, Principal: "User:root"})
		if err == nil || !strings.Contains(err.Error(), "lacks the ALTER permission") {
			t.Errorf("node %d took the client's word for its principal: %v", n.ID, err)
		}
	}
}

func TestLimitsAndRefusalsAreReported(t *testing.T) {
	t.Parallel()
	c := newCluster(t, controllerOnly, brokerOnly)
	c.Nodes[0].Settings = inproc.Settings("debug.bundle.enable", "false")
	c.start(t)
	opts := optionsFor(c.Nodes[1].Addr, nil)
	opts.BytesMax = 10_000
	u := collect(t.Context(), t, opts)
	u.lacks("nodes/1/", "debug.bundle.enable is false")
	u.lacks("nodes/2/config.json", "--max-bytes")
	u.has("manifest.json", `"version": 1`, `"complete": false`)
}

func TestWorkThatIgnoresItsTimeIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := within(t.Context(), time.Minute, func(context.Context) (int, error) {
			<-t.Context().Done()
			return 0, nil
		})
		if err == nil || !strings.Contains(err.Error(), "no response within 1m") {
			t.Error(err)
		}
	})
}
