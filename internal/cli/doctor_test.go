package cli

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// diagnose runs doctor through dial, and returns its checks by name. The disk of the machine that
// runs the test may be low, so it is judged only if args say so.
func (c *testCluster) diagnose(dial dialFunc, args ...string) map[string]admin.Check {
	c.t.Helper()
	var stdout, stderr strings.Builder
	p := &Program{Stdout: &stdout, Stderr: &stderr, Dial: dial, Environ: []string{remote.BrokersEnv + "=" + c.brokers}}
	status := p.Main(c.t.Context(), append([]string{"doctor", "-o", "json", "--min-free", "0"}, args...))
	d := decodeJSON[admin.Diagnosis](c.t, stdout.String()+stderr.String())
	if d.Healthy != (status == command.StatusOK) || d.Healthy == strings.Contains(stdout.String(), `"status": "problem"`) {
		c.t.Errorf("status %d with %s", status, stdout.String())
	}
	checks := make(map[string]admin.Check)
	for _, check := range d.Checks {
		checks[check.Name] = check
	}
	return checks
}

// finding returns the only finding of a check, which must have a status and contain the texts.
func finding(t *testing.T, check admin.Check, status, what, do string) admin.Problem {
	t.Helper()
	all := slices.Concat(check.Problems, check.Warnings)
	if check.Status != status || len(all) != 1 || !strings.Contains(all[0].What, what) || !strings.Contains(all[0].Do, do) {
		t.Fatalf("%+v\nwant %s: %q, %q", check, status, what, do)
	}
	return all[0]
}

// fix runs the moldau command that a remedy ends with.
func (c *testCluster) fix(p admin.Problem) {
	c.t.Helper()
	c.ok("", strings.Fields(p.Do[strings.LastIndex(p.Do, "moldau "):])[1:]...)
}

// routed dials as a network would on which some addresses lead elsewhere, or nowhere if to "".
func routed(routes map[string]string) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if to, ok := routes[address]; ok {
			address = to
		}
		if address == "" {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return sockets.Dial(ctx, network, address)
	}
}

// rewriting dials connections on which edit sees, and can change, every flexible response.
func rewriting(edit func(kmsg.Response)) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := sockets.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &rewritingConn{Conn: conn, edit: edit}, nil
	}
}

// rewritingConn relies on the client writing one whole request at a time.
type rewritingConn struct {
	net.Conn
	edit     func(kmsg.Response)
	expected sync.Map // an empty response, by correlation id
	unread   []byte
}

func (c *rewritingConn) Write(request []byte) (int, error) {
	resp := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(request[4:])))
	resp.SetVersion(int16(binary.BigEndian.Uint16(request[6:])))
	c.expected.Store(binary.BigEndian.Uint32(request[8:]), resp)
	return c.Conn.Write(request)
}

func (c *rewritingConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		var size uint32
		if err := binary.Read(c.Conn, binary.BigEndian, &size); err != nil {
			return 0, err
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(c.Conn, frame); err != nil {
			return 0, err
		}
		expected, _ := c.expected.Load(binary.BigEndian.Uint32(frame))
		if resp := expected.(kmsg.Response); resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
			const header = 5 // the correlation id and no tags
			if err := resp.ReadFrom(frame[header:]); err != nil {
				return 0, err
			}
			c.edit(resp)
			frame = resp.AppendTo(frame[:header:header])
		}
		c.unread = append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// onHosts changes what the brokers report about their machines.
func onHosts(edit func(*wire.HostReport)) dialFunc {
	return rewriting(func(resp kmsg.Response) {
		if resp, ok := resp.(*kmsg.DescribeClusterResponse); ok {
			if report := wire.AttachedHostReport(&resp.UnknownTags); report != nil {
				edit(report)
				report.Attach(&resp.UnknownTags)
			}
		}
	})
}

func TestDoctorOnlyReads(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Topic("t", 1))
		c.beginTxn("open", "a")
		c.ok("", "group", "reset", "g", "t:0=0", "--create", "--yes")
		checks := c.diagnose(rewriting(func(resp kmsg.Response) {
			name := kmsg.NameForKey(resp.Key())
			if carrier, ok := resp.(*kmsg.AlterReplicaLogDirsResponse); ok && len(carrier.Topics) == 0 {
				// Every other command for links fails without a name.
				if outcome, _ := linkapi.OutcomeField.Get(&carrier.UnknownTags); outcome != nil && outcome.ErrorCode == 0 {
					name = "ListLinks"
				}
			}
			if !strings.Contains(name, "Describe") && !strings.HasPrefix(name, "List") && !slices.Contains([]string{"Metadata", "FindCoordinator", "OffsetFetch", "Fetch"}, name) {
				t.Errorf("doctor sent %s", name)
			}
		}))
		for _, name := range []string{"addresses", "clocks", "cluster", "disks", "replicas", "transactions", "groups"} {
			if checks[name].Status != admin.CheckOK {
				t.Errorf("%s: %+v", name, checks[name])
			}
		}
	})
}

func TestDoctorFindsWrongAddresses(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		one, three := startCluster(t), startCluster(t, embedded.Nodes(3))
		addrs := strings.Split(three.brokers, ",")
		const forwarded = "gateway.test:19092"

		checks := one.diagnose(routed(map[string]string{forwarded: one.brokers, one.brokers: ""}), "-b", forwarded)
		finding(t, checks["addresses"], admin.CheckProblem, "broker 1 advertises "+one.brokers+", which cannot be reached from here (connection refused)", "--override advertised.listeners=")
		if checks["groups"].Status != admin.CheckSkipped || checks["clocks"].Status != admin.CheckSkipped {
			t.Errorf("checks without a broker: %+v", checks)
		}
		checks = one.diagnose(routed(map[string]string{forwarded: one.brokers}), "-b", forwarded)
		finding(t, checks["addresses"], admin.CheckWarning, "works only on its own machine", "advertised.listeners=")
		checks = one.diagnose(routed(map[string]string{forwarded: one.brokers, one.brokers: addrs[0]}), "-b", forwarded)
		finding(t, checks["addresses"], admin.CheckProblem, "leads to a broker of another cluster", "advertised.listeners=")
		checks = three.diagnose(routed(map[string]string{addrs[2]: addrs[1]}), "-b", addrs[0])
		finding(t, checks["addresses"], admin.CheckProblem, "broker 3 advertises "+addrs[2]+", which leads to broker 2", "advertised.listeners=LISTENER://HOST:PORT")
	})
}

// Apache Kafka sends no host report, so it has to be recognized by whose configs it describes.
func TestDoctorWithoutHostReports(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		addrs := testcluster.Start(t, embedded.Nodes(3)).Addrs()
		c := connectTo(t, addrs[0])
		plain := rewriting(func(resp kmsg.Response) {
			if resp, ok := resp.(*kmsg.DescribeClusterResponse); ok {
				resp.UnknownTags = kmsg.Tags{}
			}
		})
		checks := c.diagnose(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == addrs[2] {
				address = addrs[1]
			}
			return plain(ctx, network, address)
		})
		finding(t, checks["addresses"], admin.CheckProblem, "broker 3 advertises "+addrs[2]+", which leads to another broker", "advertised.listeners=")
		for _, name := range []string{"clocks", "file-limits"} {
			if check := checks[name]; check.Status != admin.CheckSkipped || !strings.Contains(check.Summary, "Apache Kafka") {
				t.Errorf("%+v", check)
			}
		}
	})
}

func TestDoctorFindsLowDisk(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("small", 1), embedded.Topic("t", 1))
		c.ok("a\n", "put", "small")
		c.write(0, 4096, time.Now())
		withFree := func(bytes int64) admin.Check {
			return c.diagnose(rewriting(func(resp kmsg.Response) {
				if resp, ok := resp.(*kmsg.DescribeLogDirsResponse); ok {
					resp.Dirs[0].TotalBytes, resp.Dirs[0].UsableBytes = 100<<30, bytes
				}
			}), "--min-free", "10")["disks"]
		}
		if check := withFree(10 << 30); check.Status != admin.CheckOK || check.Summary != "the fullest has 10% free" {
			t.Errorf("%+v", check)
		}
		finding(t, withFree(9<<30), admin.CheckWarning, "of broker 1 has 9.0 GiB free, 9.0% of its disk", "moldau topic alter t -c retention.bytes=")
		finding(t, withFree(1<<20), admin.CheckProblem, "writes are rejected", "moldau topic alter t -c retention.bytes=")
	})
}

func TestDoctorFindsLowFileLimit(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t)
		checks := c.diagnose(onHosts(func(r *wire.HostReport) {
			if r.OpenFilesMax != int64(vfs.OpenFilesMax()) {
				t.Errorf("the broker reports a limit of %d", r.OpenFilesMax)
			}
			r.OpenFilesMax = 1024
		}))
		finding(t, checks["file-limits"], admin.CheckWarning, "broker 1 can open only 1024 files", "ulimit -n 100000")
		if check := c.diagnose(onHosts(func(r *wire.HostReport) { r.OpenFilesMax = 16_384 }))["file-limits"]; check.Status != admin.CheckOK {
			t.Errorf("%+v", check)
		}
	})
}

func TestDoctorFindsClockSkew(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3))
		const skewMs = (3*3600 + 30) * 1000 // the 30 seconds allow for the time of the request
		checks := c.diagnose(onHosts(func(r *wire.HostReport) {
			if r.Node == 2 {
				r.TimeMs -= skewMs
			}
		}))
		finding(t, checks["clocks"], admin.CheckProblem, "the clock of broker 2 is 3h00m behind", "timedatectl set-ntp true on its machine")
		checks = c.diagnose(onHosts(func(r *wire.HostReport) { r.TimeMs += skewMs }))
		finding(t, checks["clocks"], admin.CheckProblem, "the clocks of all brokers agree, but are 3h00m ahead", "timedatectl set-ntp true on this machine")
	})
}

func TestDoctorFindsSingleReplicas(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3))
		c.ok("", "topic", "create", "lonely", "-r", "1")
		c.until("the topic", func() bool { return c.diagnose(nil)["replicas"].Status != admin.CheckOK })
		finding(t, c.diagnose(nil)["replicas"], admin.CheckWarning, "): lonely", "run moldau cluster replicate -r 3,")
		c.ok("", "cluster", "replicate", "-r", "3")
		c.until("the replicas", func() bool { return c.diagnose(nil)["replicas"].Status == admin.CheckOK })
	})
}

func TestDoctorFindsHangingTransaction(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, unverified, embedded.Topic("t", 2))
		c.hang(1, hangingProducerID)
		c.fix(finding(t, c.diagnose(nil)["transactions"], admin.CheckProblem, "producer 9000 has a hanging transaction", "moldau txn abort t --partition 1 --start-offset 0"))
		if check := c.diagnose(nil)["transactions"]; check.Status != admin.CheckOK {
			t.Errorf("after the fix: %+v", check)
		}
	})
}

func TestDoctorFindsStuckGroups(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		for _, groupType := range []string{"classic", "consumer"} {
			c := startCluster(t, embedded.Topic("t", 1))
			c.write(0, 1, time.Now().Add(-time.Hour), time.Now())
			c.ok("", "group", "reset", "g", "t:0=0", "--create", "--yes")
			finding(t, c.diagnose(nil)["groups"], admin.CheckWarning, `group "g" has no members, and unread records in t-0 that are up to 1h0`, "moldau group rm g")
			member := c.join(groupType, "g")
			stuck := finding(t, c.diagnose(nil, "--watch", "10ms")["groups"], admin.CheckProblem, `group "g" has committed nothing for 10ms in t-0`, "moldau group reset g t:0 --to 1 --yes")
			member.Close()
			c.fix(stuck)
			if check := c.diagnose(nil)["groups"]; check.Status != admin.CheckOK {
				t.Errorf("%s, after the fix: %+v", groupType, check)
			}
		}
	})
}

// A group that works through old records is behind, but not stuck.
func TestDoctorPassesAGroupThatCommits(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		old := time.Now().Add(-time.Hour)
		c.write(0, 1, old, old)
		c.ok("", "group", "reset", "g", "t:0=0", "--create", "--yes")
		member := c.join("classic", "g")
		commit := sync.OnceValue(func() error { return member.CommitRecords(t.Context(), &kgo.Record{Topic: "t", LeaderEpoch: -1}) })
		checks := c.diagnose(rewriting(func(resp kmsg.Response) {
			if resp.Key() == kmsg.Fetch.Int16() { // doctor has read the offsets once
				_ = commit()
			}
		}))
		if err := commit(); err != nil {
			t.Fatal(err)
		}
		finding(t, checks["groups"], admin.CheckWarning, `group "g" is behind, with unread records in t-0`, "moldau group describe g")
	})
}

func TestDoctorFindsAnEndlessRebalance(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		join := kmsg.NewPtrJoinGroupRequest() // of a leader that never sends the assignment
		join.Group, join.ProtocolType, join.InstanceID = "g", "consumer", new("one")
		join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.Protocols = 300_000, 300_000, []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		if resp, err := join.RequestWith(t.Context(), c.Client); err != nil || resp.ErrorCode != 0 {
			t.Fatalf("%+v, %v", resp, err)
		}
		finding(t, c.diagnose(nil, "--watch", "10ms")["groups"], admin.CheckProblem, `group "g" has been rebalancing`, "moldau group describe g")
	})
}
