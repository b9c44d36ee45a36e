package cli

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

const troubledConnectors = `{
 "export": {"status": {"connector": {"state": "RUNNING"}, "tasks": [{"id": 0, "state": "RUNNING"}, {"id": 1, "state": "FAILED", "trace": "no such file\n\tat x"}]}},
 "fine": {"status": {"connector": {"state": "RUNNING"}, "tasks": [{"id": 0, "state": "RUNNING"}]}},
 "slow": {"status": {"connector": {"state": "RUNNING"}, "tasks": [{"id": 0, "state": "RUNNING", "progress": {"stalled": true, "waiting": "status 503"}}]}}}`

// applicationFindings returns what the groups and connectors checks have found, by severity.
func applicationFindings(checks map[string]admin.Check) (problems, warnings []admin.Problem) {
	groups, connectors := checks["groups"], checks["connectors"]
	return slices.Concat(groups.Problems, connectors.Problems), slices.Concat(groups.Warnings, connectors.Warnings)
}

func TestHealthAgreesWithDoctorAndStaysAGate(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		worker := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, troubledConnectors) }))
		c := startCluster(t, embedded.Topic("t", 1))
		c.write(0, 1, time.Now().Add(-time.Hour))
		c.ok("", "group", "reset", "g", "t:0=0", "--create", "--yes")

		h := decodeJSON[admin.Health](t, c.ok("", "cluster", "health", "-o", "json", "--connect-url", worker.URL).stdout)
		problems, warnings := applicationFindings(c.diagnose(nil, "--connect-url", worker.URL))
		if !h.Healthy || len(problems) != 2 || !slices.Equal(h.ApplicationProblems, problems) {
			t.Fatalf("healthy %v, %q; doctor has %q", h.Healthy, h.ApplicationProblems, problems)
		}
		if problems[0].What != `connector "export" has 1 failed task of 2; task 1 failed: no such file` ||
			problems[1].What != `connector "slow" has 1 stalled task of 1; task 0 makes no progress: status 503` {
			t.Errorf("%q", problems)
		}
		if len(warnings) != 1 || !slices.ContainsFunc(h.Warnings, func(p admin.Problem) bool { return p.Do == warnings[0].Do }) {
			t.Errorf("health warns %q, doctor %q", h.Warnings, warnings)
		}
		if f := h.Findings[0]; f.Check != "connectors" || f.Severity != admin.CheckProblem || *f.Subject != (admin.Subject{Kind: "connector", Name: "export"}) {
			t.Errorf("%+v", f)
		}
	})
}

func TestDoctorAsksNoDefaultWorker(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t)
		checks := c.diagnose(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != c.brokers {
				t.Errorf("doctor dialed %s", address)
				return nil, net.ErrClosed
			}
			return sockets.Dial(ctx, network, address)
		})
		if checks["connectors"].Status != admin.CheckSkipped {
			t.Errorf("%+v", checks["connectors"])
		}
	})
}

func TestDrainedBrokerIsVisible(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(5))
		c.brokers = strings.Split(c.brokers, ",")[0] // each broker learns of a change in its own time
		c.ok("", "cluster", "drain", "5")
		c.until("the drain in the list of brokers", func() bool { return strings.Contains(c.ok("", "cluster", "brokers").stdout, "up, drained") })
		if out := c.ok("", "cluster", "health").stdout; !strings.Contains(out, "broker 5 is drained, and gets no replicas") {
			t.Errorf("cluster health: %s", out)
		}
		if got := c.run("", "topic", "create", "t", "-r", "5"); !strings.Contains(got.stderr, "moldau cluster drain 5 --cancel") {
			t.Errorf("topic create: %+v", got)
		}
		c.ok("", "topic", "create", "t", "-r", "4")
		if got := c.run("", "topic", "alter", "t", "-r", "5"); !strings.Contains(got.stderr, "drained") {
			t.Errorf("topic alter: %+v", got)
		}
	})
}
