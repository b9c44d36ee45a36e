package services

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

var listRoutes = []string{"/cluster", "/topics", "/topics/t", "/groups", "/queues", "/transactions", "/acls", "/users", "/quotas"}

// A hangingConn drops what is written while its broker hangs, so that no response comes.
type hangingConn struct {
	net.Conn
	hangs *atomic.Bool
}

func (c hangingConn) Write(p []byte) (int, error) {
	if c.hangs.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestBrokersDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Nodes(3))
		hangs := map[string]*atomic.Bool{}
		for _, address := range cluster.Addrs() {
			hangs[address] = new(atomic.Bool)
		}
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := sockets.Dial(ctx, network, address)
			return hangingConn{conn, hangs[address]}, err
		}
		s := newSession(t, api.Config{}, "", kgo.SeedBrokers(cluster.Addrs()...), kgo.Dialer(dial))
		s.want(201, "POST /topics", `{"name": "t", "partitions": 3, "replication_factor": 1}`)
		for i := range 6 {
			s.commit("group-"+strconv.Itoa(i), "t", 0)
		}
		s.until("/topics", "topics/name=t/records", "0")
		controller := s.until("/cluster", "warnings", "[]").at("controller")
		victim := slices.IndexFunc([]string{"", "1", "2"}, func(id string) bool { return id != "" && id != controller })
		id := strconv.Itoa(victim)
		checkLists := func() {
			t.Helper()
			for _, path := range listRoutes {
				s.get(path).says("broker " + id + " ")
			}
			s.get("/topics").has("topics/name=t/records", "null")
			s.get("/cluster/health").has("healthy", "false").says("broker " + id + " ")
			s.want(503, "GET /brokers/"+id+"/configs", "").says("broker " + id + " ")
		}

		// The other brokers still reach it, so it is never fenced.
		hangs[cluster.Addrs()[victim-1]].Store(true)
		checkLists()
		s.get("/cluster").has("brokers/id="+id+"/state", `"unreachable"`)
		hangs[cluster.Addrs()[victim-1]].Store(false)
		s.Must(cluster.Crash(victim)) // ends the probe that is waiting for it
		checkLists()
		s.until("/cluster", "brokers/id="+id+"/state", `"fenced"`)
		s.get("/clients").says("broker " + id + " ")
		checkLists()

		s.Must(cluster.Restart(t.Context(), victim))
		s.until("/topics", "topics/name=t/records", "0")
		s.until("/groups", "warnings", "[]").has("groups/5/name", `"group-5"`)

		s.Must(cluster.Crash())
		for _, path := range listRoutes {
			s.want(503, "GET "+path, "").says("no broker responds")
		}
	})
}

func TestAdvertisedAddressUnreachable(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		advertised := testcluster.Start(t).Addrs()[0]
		const seed = "127.0.0.1:1" // never dialled: it stands for a forwarded port
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != seed {
				return nil, &net.OpError{Op: "dial", Err: errors.New("no route")}
			}
			return sockets.Dial(ctx, network, advertised)
		}
		s := newSession(t, api.Config{}, "", kgo.SeedBrokers(seed), kgo.Dialer(dial))
		for _, path := range []string{"/cluster", "/groups", "/queues"} {
			s.want(503, "GET "+path, "").says(advertised)
		}
	})
}
