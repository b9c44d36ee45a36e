package broker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// awaitProblem waits until health reports a problem with a text, or until it does not.
func (r restorable) awaitProblem(text string, want bool) {
	r.t.Helper()
	cl := r.client(11)
	wait.NoError(r.t, func() error {
		h, err := admin.CheckHealth(r.t.Context(), cl, cl.SeedBrokers()[0], admin.DefaultHealthOptions(time.Minute))
		if err == nil && slices.ContainsFunc(h.Problems, func(p admin.Problem) bool { return strings.Contains(p.What, text) }) != want {
			err = fmt.Errorf("health has %q; want %q: %v", h.Problems, text, want)
		}
		return err
	})
}

func (r restorable) setRetention(topic, ms string) {
	r.t.Helper()
	resp, err := kadm.NewClient(r.client(11)).AlterTopicConfigs(r.t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: &ms}}, topic)
	r.must(err)
	r.must(resp[0].Err)
}

func (r restorable) planElection() admin.UncleanElection {
	r.t.Helper()
	cl := r.client(11)
	plan, err := admin.PlanUncleanElections(r.t.Context(), cl, cl.SeedBrokers()[0], []admin.TopicPartition{{Topic: "t"}})
	if err != nil || len(plan) != 1 {
		r.t.Fatalf("the plan is %+v: %v", plan, err)
	}
	return plan[0]
}

func TestRevertedConfigsDeleteNothingUntilConfirmed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t, "log.retention.check.interval.ms", "20")
		tp := ids.TopicPartition{Topic: "t"}
		r.create(11, "t", 1, 1)
		r.move("t", 11)
		r.setRetention("t", "1")
		backup := r.backUp()
		r.setRetention("t", "-1")
		r.put("t", 0, "precious")
		r.rollBack(backup)
		for range 2 { // the second start finds no rollback
			r.awaitProblem("configs, ACLs, users and quotas have reverted", true)
			r.expect("t", 0, "precious")
			b := r.nodes[11]
			if ms, compacts := b.store.Log(tp).Config().RetentionMs, b.current.Load().Cleaner.Enable; ms != -1 || compacts {
				t.Fatalf("retention.ms is %d, and the cleaner runs: %v", ms, compacts)
			}
			r.stopAll()
			r.start(1, 11, 12)
		}
		resp, err := kadm.NewClient(r.client(11)).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: wire.RollbackConfig}})
		r.must(err)
		r.must(resp[0].Err)
		r.awaitProblem("have reverted", false)
		wait.NoError(t, func() error {
			if b := r.nodes[11]; b.store.Log(tp).StartOffset() == 0 || !b.current.Load().Cleaner.Enable {
				return errors.New("retention or compaction is still paused")
			}
			return nil
		})
	})
}

// A controller of an earlier release registers a broker that reports a rollback, and pauses nothing.
func TestBrokerPausesItselfUntilARollbackIsRecorded(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := newTestBroker(t, vfs.NewMem())
		m := newMetadataLog(b.cfg.NodeID, b.deps.Logger)
		idle := shown{func() {}}
		m.followers = followers{configs: b, partitions: idle, coordinators: idle, controller: idle, brokers: func() {}}
		b.rollbackUnrecorded.Store(true)
		for i, step := range []struct {
			rec    metadata.Record
			paused bool
		}{
			{&metadata.RegisterBrokerRecord{BrokerID: b.cfg.NodeID, IncarnationID: m.incarnation, BrokerEpoch: metadata.EpochOfEntry}, true},
			{&metadata.ConfigRecord{Resource: metadata.RollbackResource, Name: wire.RollbackConfig, Value: new("true")}, true},
			{&metadata.ConfigRecord{Resource: metadata.RollbackResource, Name: wire.RollbackConfig}, false},
		} {
			if err := m.Apply(ids.Offset(i+1), 1, metadata.AppendEnvelope(nil, []metadata.Record{step.rec})); err != nil {
				t.Fatal(err)
			}
			if paused := b.current.Load().RollbackUnconfirmed; paused != step.paused {
				t.Errorf("after %+v cleanup is paused: %v", step.rec, paused)
			}
		}
	})
}

func TestSetAsideReplicasAreNotPassedOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 1)
		r.move("t", 11)
		backup := r.backUp()
		r.move("t", 12)
		r.put("t", 0, "last copy")
		r.rollBack(backup)
		r.sees(11, 11, 12)
		r.await("t", "offline", leaderless)
		if e := r.planElection(); len(e.PassesOver()) != 1 || e.PassesOver()[0].Broker != 12 {
			t.Errorf("the plan is %+v, want the replica that broker 12 has set aside", e)
		}
		cl := r.client(11)
		v, broker, err := admin.DescribeCluster(t.Context(), cl, cl.SeedBrokers()[0])
		r.must(err)
		r.must(v.ReadAside(t.Context(), cl, []int32{12}))
		if steps := v.StepsToRetire(12); !strings.Contains(steps, "1 set-aside replica") || strings.Contains(steps, "unregister") {
			t.Errorf("after a drain: %s", steps)
		}

		wait.NoError(t, func() error {
			if r.nodes[11].metadata.Image().Disks(12).Aside != 1 {
				return errors.New("the metadata lacks the set-aside replica")
			}
			return nil
		})
		r.stop(12)
		r.sees(11, 11)
		r.stop(1) // the next controller has never heard broker 12
		r.start(1)
		req := &kmsg.UnregisterBrokerRequest{BrokerID: 12}
		unregister := func() error {
			resp, err := req.RequestWith(t.Context(), broker)
			r.must(err)
			return admin.ResponseError(resp.ErrorCode, resp.ErrorMessage)
		}
		if err := unregister(); err == nil || !strings.Contains(err.Error(), "has set-aside replicas") {
			t.Fatalf("unregistering: %v", err)
		}
		wire.ForceField.Set(&req.UnknownTags, true)
		r.must(unregister())
	})
}

func TestBrokerOnAnEmptyOrOldDiskIsDescribedAsThat(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 1)
		r.move("t", 12)
		r.put("t", 0, "old")
		r.stop(12)
		old := r.copyDisk(12)
		r.start(12)
		r.put("t", 0, "new")
		for _, c := range []struct {
			disk           vfs.FS
			problem, state string
		}{
			{old, "broker 12 is up on an old copy of a disk, and 1 partition has no leader: t-0", "up, old copy of the disk"},
			{vfs.NewMem(), "broker 12 is up on a disk that is empty, replaced or not mounted", "up, disk empty or replaced"},
		} {
			r.stop(12)
			r.node(12).FS = c.disk
			r.start(12)
			r.sees(11, 11, 12)
			r.await("t", "offline", func(p *metadata.Partition) bool { return p.Leader == ids.NoNode })
			r.awaitProblem(c.problem, true)
			if state := r.planElection().Replicas[0].State(); state != c.state {
				t.Errorf("the replica is %q, want %q", state, c.state)
			}
		}
	})
}

func TestLackOfRightsIsNoLostQuorum(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(secret, []byte(peer.NewSecret().Text()), 0o600); err != nil {
			t.Fatal(err)
		}
		r := newRestorable(t, "cluster.secret.file", secret, "authorizer.class.name", config.StandardAuthorizer)
		cl, opts := r.client(11), admin.DefaultHealthOptions(time.Minute)
		_, healthErr := admin.CheckHealth(t.Context(), cl, cl.SeedBrokers()[0], opts)
		_, restartErr := admin.CheckRestart(t.Context(), cl, cl.SeedBrokers()[0], []int32{11})
		_, electionErr := admin.PlanUncleanElections(t.Context(), cl, cl.SeedBrokers()[0], nil)
		for _, err := range []error{healthErr, restartErr, electionErr} {
			if !errors.Is(err, kerr.ClusterAuthorizationFailed) || strings.Contains(err.Error(), "recover") {
				t.Errorf("got %v, want a lack of rights", err)
			}
		}
		d, err := admin.Diagnose(t.Context(), cl, opts)
		r.must(err)
		for _, name := range []string{"file-limits", "clocks", "cluster", "disks"} {
			if !slices.ContainsFunc(d.Checks, func(c admin.Check) bool {
				return c.Name == name && c.Status == admin.CheckSkipped && c.Summary == "needs Describe on the cluster"
			}) {
				t.Errorf("%s is not skipped for lack of rights: %+v", name, d.Checks)
			}
		}
	})
}
