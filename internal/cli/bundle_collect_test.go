package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/debugapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestBundleIsCollectedThroughOneBrokerWithoutAQuorum(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBundleCluster(t, controllerOnly, controllerOnly, controllerOnly, brokerOnly, brokerOnly)
		c.StartNodes(c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[4])
		c.StartNodes(c.Nodes[3]) // last, so that it knows of all others
		c.Nodes[1].Crash()
		c.Nodes[2].Crash()
		opts := bundleOptions(c.Nodes[3].Addr, nil)
		opts.Brokers.Env.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != c.Nodes[3].Addr {
				return nil, errors.New("no route")
			}
			return sockets.Dial(ctx, network, address)
		}
		u := collectBundle(t, opts)
		for _, id := range []int{1, 4, 5} {
			u.has(fmt.Sprintf("nodes/%d/status.json", id), fmt.Sprintf(`"node": %d`, id))
			u.has(fmt.Sprintf("nodes/%d/log.jsonl", id), `"msg"`)
			u.has(fmt.Sprintf("nodes/%d/metrics.txt", id), "moldau_")
		}
		u.lacks("nodes/2/", "asked through another node")
		u.lacks("nodes/3/", "asked through another node")
	})
}

func TestEveryNodeChecksTheRightToABundle(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBundleCluster(t, controllerOnly, brokerOnly, brokerOnly)
		c.Nodes[2].Settings = inproc.Settings("super.users", "User:guest")
		c.start(append(plainLogins, clusterSecret(t))...)
		opts := bundleOptions(c.Nodes[1].Addr, loginOf("guest"))
		u := collectBundle(t, opts)
		u.has("nodes/3/log.jsonl", `"msg"`)
		u.lacks("nodes/1/", "lacks the ALTER permission")
		u.lacks("nodes/2/", "lacks the ALTER permission")
		u.lacks("cluster/", "that this user may describe")

		forged := debugapi.Request{Node: 1, Part: debugapi.PartLog, Principal: "User:root"}
		for _, n := range c.Nodes[1:] {
			wrapped, err := dialAs(t, n.Addr, "guest").SeedBrokers()[0].Request(t.Context(), forged.Wrap())
			testclient.Must(t, err)
			resp, err := debugapi.Unwrap(wrapped)
			testclient.Must(t, err)
			if resp.ErrorCode == 0 || !strings.Contains(admin.Explain(kerr.ErrorForCode(resp.ErrorCode), resp.Message).Error(), "lacks the ALTER permission") {
				t.Errorf("node %d took the client's word for its principal: %+v", n.ID, resp)
			}
		}
	})
}

func TestBundleReportsLimitsAndRefusals(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBundleCluster(t, controllerOnly, brokerOnly)
		c.Nodes[0].Settings = inproc.Settings("debug.bundle.enable", "false")
		c.start()
		opts := bundleOptions(c.Nodes[1].Addr, nil)
		opts.BytesMax = 10_000
		u := collectBundle(t, opts)
		u.lacks("nodes/1/", "debug.bundle.enable is false")
		u.lacks("nodes/2/config.json", "--max-bytes")
		u.has("manifest.json", `"version": 1`, `"complete": false`)
	})
}
