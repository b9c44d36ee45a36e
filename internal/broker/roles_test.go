package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// split is a cluster of controllers and brokers that are nodes of their own: controllers have the ids 1 and up, brokers 11 and up.
type split struct {
	harness
	nodes map[int]*splitNode
}

type splitNode struct {
	node    *testNode
	*Broker // nil while it does not run
}

func newSplit(t *testing.T, controllers int, settings ...string) *split {
	t.Helper()
	s := &split{harness: newHarness(t, settings...), nodes: make(map[int]*splitNode)}
	for id := 1; id <= controllers; id++ {
		s.nodes[id] = &splitNode{node: s.AddNode(id, config.Roles{Controller: true})}
	}
	return s
}

// node returns a node, which it adds as a broker if it is new. Brokers find a single controller by
// its address alone.
func (s *split) node(id int) *testNode {
	s.t.Helper()
	if s.nodes[id] == nil {
		n := s.AddNode(id, config.Roles{Broker: true})
		if s.nodes[2] == nil {
			n.Settings = inproc.Settings("controller.quorum.voters", "", "controller.quorum.bootstrap.servers", s.node(1).ControllerAddr)
		}
		s.nodes[id] = &splitNode{node: n}
	}
	return s.nodes[id].node
}

// start starts nodes at the same time and returns once all are there.
func (s *split) start(nodeIDs ...int) {
	s.t.Helper()
	var nodes []*testNode
	for _, id := range nodeIDs {
		nodes = append(nodes, s.node(id))
	}
	s.StartNodes(nodes...)
	for _, n := range nodes {
		s.nodes[n.ID].Broker, _ = n.Broker()
	}
}

func (s *split) stop(id int) {
	s.t.Helper()
	s.StopNodes(s.node(id))
	s.nodes[id].Broker = nil
}

// client is a client that knows one broker only.
func (s *split) client(id int, opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	return s.clientAt(s.node(id).Addr, opts...)
}

// sees waits until a broker tells clients of just these brokers.
func (s *split) sees(id int, want ...int32) {
	s.t.Helper()
	wait.NoError(s.t, func() error {
		var seen []int32
		for b := range s.nodes[id].metadata.Image().Brokers() {
			if !b.Fenced {
				seen = append(seen, int32(b.ID))
			}
		}
		return sameBrokers(id, seen, want)
	})
}

// create creates a topic through a broker.
func (s *split) create(id int, topic string, partitions int32, replicas int16) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 40*time.Second)
	defer cancel()
	if _, err := kadm.NewClient(s.client(id)).CreateTopic(ctx, partitions, replicas, nil, topic); err != nil {
		s.t.Fatalf("topic %s through broker %d: %v", topic, id, err)
	}
}

// write writes a record to each partition of a topic and reads all that there are, of which there have to be so many.
func (s *split) write(id int, topic string, partitions int32, records int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 40*time.Second)
	defer cancel()
	cl := s.client(id, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for p := range partitions {
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p, Value: []byte("hello")}).FirstErr(); err != nil {
			s.t.Fatalf("partition %d of %s through broker %d: %v", p, topic, id, err)
		}
	}
	for n := 0; n < records; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("%d of %d records of %s: %v", n, records, topic, err)
		}
		n += fetches.NumRecords()
	}
}

// Three controllers and three brokers, and a fourth broker that comes and goes: controllers are no brokers, nothing is placed on
// them, and brokers take any request of an administrator.
func TestRolesApart(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 3)
		s.start(11, 3, 1, 12, 2, 13)
		for _, id := range []int{1, 2, 3, 11, 12, 13} {
			s.sees(id, 11, 12, 13)
		}
		for i, id := range []int{11, 12, 13} {
			topic := fmt.Sprint("through-", id)
			s.create(id, topic, 6, 3)
			s.write(11+(i+1)%3, topic, 6, 6)
		}
		s.start(24)
		s.sees(11, 11, 12, 13, 24)
		s.create(24, "on-four", 4, 4)
		s.write(12, "on-four", 4, 4)
		s.stop(24)
		s.sees(12, 11, 12, 13)
		s.write(12, "on-four", 4, 8)
		cluster := s.nodes[1].metadata.Image().ClusterID()
		for id, n := range s.nodes {
			if n.Broker == nil {
				continue
			}
			if got := n.store.ClusterID(); got != cluster || cluster == "" {
				t.Errorf("node %d is of cluster %q, others of %q", id, got, cluster)
			}
			if _, known := n.metadata.Image().Broker(ids.NodeID(id)); known != (id > 10) {
				t.Errorf("node %d is registered as a broker: %v", id, known)
			}
			if (n.brokerRole != nil) != (id > 10) || (n.controllerRole != nil) == (id > 10) {
				t.Errorf("node %d has the broker role: %v, the controller role: %v", id, n.brokerRole != nil, n.controllerRole != nil)
			}
		}
	})
}

// What the configs of a broker say together goes by its own file. A cleaner thread needs more than 1 MiB.
func TestBrokersJudgeTheirOwnConfigs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const buffer = "log.cleaner.dedupe.buffer.size"
		s := newSplit(t, 1, "log.cleaner.threads", "4")
		s.start(1)
		for id, threads := range map[int]string{11: "1", 12: "8"} {
			s.addSettings("log.cleaner.threads", threads)
			s.start(id)
		}
		for _, c := range []struct {
			id       int
			size     string
			accepted bool
		}{{11, "3000000", true}, {12, "6000000", false}, {12, "9000000", true}} {
			name, admin := fmt.Sprint(c.id), kadm.NewClient(s.client(c.id))
			for api, alter := range map[string]func(context.Context, []kadm.AlterConfig, ...int32) (kadm.AlterConfigsResponses, error){
				"incremental": admin.AlterBrokerConfigs, "whole": admin.AlterBrokerConfigsState} {
				got, err := alter(t.Context(), []kadm.AlterConfig{{Name: buffer, Value: &c.size}}, int32(c.id))
				if err != nil || len(got) != 1 || got[0].Name != name || (got[0].Err == nil) != c.accepted || !c.accepted && !errors.Is(got[0].Err, kerr.InvalidRequest) {
					t.Errorf("%s=%s of broker %s, %s: %+v, %v", buffer, c.size, name, api, got, err)
				}
			}
		}

		// Answers stand where their resources do. Of one that is named twice in the same way neither mention counts.
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		for _, r := range []struct {
			kind       kmsg.ConfigResourceType
			name, size string
		}{
			{kmsg.ConfigResourceTypeTopic, "a", "1"}, {kmsg.ConfigResourceTypeBroker, "012", "6000000"}, {kmsg.ConfigResourceTypeTopic, "b", "1"},
			{kmsg.ConfigResourceTypeBroker, "12", "6000000"}, {kmsg.ConfigResourceTypeBroker, "12", "10000000"},
		} {
			req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: buffer, Value: &r.size}}})
		}
		resp, err := s.client(12).Broker(12).Request(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		answers := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources
		for i, code := range []int16{kerr.InvalidConfig.Code, kerr.InvalidRequest.Code, kerr.InvalidConfig.Code, kerr.InvalidRequest.Code, kerr.InvalidRequest.Code} {
			if len(answers) != len(req.Resources) || answers[i].ResourceName != req.Resources[i].ResourceName || answers[i].ErrorCode != code {
				t.Fatalf("answer %d of %+v", i, answers)
			}
		}
	})
}

// What clients are told of roles: brokers alone are brokers, any of them is named as the controller, and the quorum's members
// are its voters, with the brokers as observers.
func TestRolesAreDescribed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s, began := newSplit(t, 3), time.Now()
		s.start(1, 2, 3, 11, 12)
		s.sees(11, 11, 12)
		cl := s.client(12)
		resp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(t.Context(), cl)
		if err != nil || len(resp.Brokers) != 2 || resp.ControllerID < 11 {
			t.Fatalf("%+v, %v", resp, err)
		}
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
		quorum, err := req.RequestWith(t.Context(), cl)
		if err != nil || quorum.ErrorCode != 0 || len(quorum.Topics) != 1 || len(quorum.Nodes) != 3 {
			t.Fatalf("%+v, %v", quorum, err)
		}
		p := quorum.Topics[0].Partitions[0]
		if p.LeaderID < 1 || p.LeaderID > 3 || len(p.CurrentVoters) != 3 || len(p.Observers) != 2 || p.Observers[0].ReplicaID != 11 || p.Observers[1].ReplicaID != 12 {
			t.Errorf("%+v", p)
		}
		for _, o := range p.Observers {
			if o.LogEndOffset <= 0 || o.LastFetchTimestamp < began.UnixMilli() || ids.DirectoryID(o.ReplicaDirectoryID) != s.nodes[int(o.ReplicaID)].store.MetadataDirectory() {
				t.Errorf("%+v", o)
			}
		}
	})
}

// A lone controller, which brokers know by its address alone, and two brokers: each is stopped and comes back, on the disk that it
// had, and nothing is lost.
func TestLoneControllerOfTwoBrokers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 1, "metadata.log.max.record.bytes.between.snapshots", "2000")
		s.start(11, 12, 1)
		s.sees(12, 11, 12)
		s.create(11, "t", 4, 2)
		records := 4
		s.write(12, "t", 4, records)
		for n, id := range []int{1, 11, 12, 1} {
			s.stop(id)
			if id > 10 {
				other := 23 - id
				s.sees(other, int32(other))
				for i := range 30 { // more than a snapshot's worth
					s.create(other, fmt.Sprintf("away-%d-%d", n, i), 1, 1)
				}
			}
			s.start(id)
			s.sees(11, 11, 12)
			s.sees(12, 11, 12)
			records += 4
			s.write(11+n%2, "t", 4, records)
			s.create(11+n%2, fmt.Sprint("after-", n), 2, 2)
			s.write(12-n%2, fmt.Sprint("after-", n), 2, 2)
		}
	})
}

// The listener of a controller answers nodes, about what controllers decide: anything else ends the connection, and nothing more.
func TestControllerListenerServesControllers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 1)
		s.start(1, 11)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		ask := func(req kmsg.Request) (kmsg.Response, error) { return s.nodes[11].nodes.requests.Request(ctx, 1, req) }
		fetch := kmsg.NewPtrFetchRequest()
		fetch.Version = 17
		fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: [16]byte{9}, Partitions: []kmsg.FetchRequestTopicPartition{{}}}}
		for key := range int16(kmsg.MaxKey + 1) {
			req := kmsg.RequestForKey(key)
			if req == nil || key == int16(kmsg.ApiVersions) {
				continue
			}
			switch kmsg.Key(key) {
			case kmsg.Produce, kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetCommit, kmsg.FindCoordinator, kmsg.JoinGroup, kmsg.DescribeLogDirs, kmsg.AlterReplicaLogDirs, kmsg.DescribeProducers:
				req.SetVersion(req.MaxVersion())
			case kmsg.Fetch:
				req = fetch // as replica -1, which is another's name
			default:
				continue
			}
			if resp, err := ask(req); err == nil {
				t.Errorf("%s is answered: %+v", kmsg.NameForKey(key), resp)
			}
		}
		fetch.ReplicaState.ID = 11
		if resp, err := ask(fetch); err != nil || resp.(*kmsg.FetchResponse).ErrorCode != kerr.InvalidRequest.Code {
			t.Errorf("a fetch of another topic: %+v, %v", resp, err)
		}
		cl := testclient.New(t, kgo.SeedBrokers(s.node(1).ControllerAddr))
		defer cl.Close()
		asking, stop := context.WithTimeout(ctx, time.Second)
		defer stop()
		if err := cl.Ping(asking); err == nil {
			t.Error("a client is served")
		}
		s.create(11, "afterwards", 1, 1)
	})
}

// Another controller decides when the active one ends, brokers follow it and stay unfenced.
func TestControllersFailOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 3)
		s.start(1, 2, 3, 11, 12)
		s.sees(11, 11, 12)
		epoch := s.nodes[11].metadata.epoch.Load()
		for n := range 3 {
			var leader int
			wait.Until(t, "a controller leads", func() bool {
				leader = int(s.nodes[11].quorum.Status().Leader)
				return leader > 0
			})
			s.stop(leader)
			s.create(11, fmt.Sprint("without-", n), 2, 2)
			s.write(12, fmt.Sprint("without-", n), 2, 2)
			s.start(leader)
		}
		s.sees(12, 11, 12)
		if now := s.nodes[11].metadata.epoch.Load(); now != epoch {
			t.Errorf("broker 11 had to register again: epoch %d, before %d", now, epoch)
		}
	})
}

// A broker whose process ends without a word is fenced at once, although it has no listener of controllers to be asked at.
func TestLostBrokerIsFenced(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 1, "broker.session.timeout.ms", "60000", "broker.heartbeat.interval.ms", "200")
		s.start(1, 11, 12)
		s.sees(12, 11, 12)
		controller := s.nodes[1].Broker
		wait.NoError(t, func() error {
			if known, _ := controller.metadata.Image().Broker(11); controller.nodes.addressOf(known) == "" {
				return errors.New("the controller has not reached the broker")
			}
			return nil
		})
		s.node(11).Crash()
		s.sees(12, 12)
	})
}

// A controller need not reach what brokers advertise to clients. Only where it has met a broker does a refusal tell that this has ended, and not where another
// one answers.
func TestControllerMeetsBrokers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 1)
		for id, addr := range map[int]string{11: s.FreeAddr(), 13: s.node(12).Addr} {
			n := s.node(id)
			n.Settings = append(n.Settings, inproc.Settings("advertised.listeners", "PLAINTEXT://"+addr)...)
		}
		s.start(1, 11, 12, 13)
		controller := s.nodes[1].Broker
		met := func(id ids.NodeID) string {
			broker, _ := controller.metadata.Image().Broker(id)
			return controller.nodes.addressOf(broker)
		}
		wait.NoError(t, func() error {
			if at := met(12); at != s.node(12).Addr {
				return fmt.Errorf("broker 12 is reached at %q", at)
			}
			return nil
		})
		if met(11) != "" || met(13) != "" || controller.nodes.isAt(route{address: s.node(12).Addr}, 13) {
			t.Errorf("broker 11 is reached at %q, broker 13 at %q", met(11), met(13))
		}
	})
}

// The controllers of one cluster do not take in a broker with the disk of another.
func TestBrokerOfAnotherCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		one, other := newSplit(t, 1), newSplit(t, 1)
		one.start(1, 11)
		other.start(1)
		one.stop(11)
		// The broker's disk of one cluster, and the controllers of another.
		other.node(11).FS = one.node(11).FS
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := other.node(11).Start(ctx); err == nil {
			t.Error("a broker of another cluster was taken in")
		}
		if got := other.nodes[1].metadata.Image(); got.ClusterID() == one.nodes[1].metadata.Image().ClusterID() {
			t.Error("two clusters have one id")
		} else if _, known := got.Broker(11); known {
			t.Error("the broker is registered")
		}
	})
}

// A broker counts as gone where connections to it are refused, and not where the network may be why there is none.
func TestProbe(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	lost := &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	dropped := errors.New("the connection is taken and closed")
	for _, c := range []struct {
		what string
		errs []error // of attempts; the last for ever; nil: the node is there
		gone bool
	}{
		{"one whose process has ended", []error{refused}, true},
		{"one that is not reached", []error{lost}, false},
		{"one that is not reached any more", []error{refused, lost}, false},
		{"one that is slow to come back", []error{refused, refused, nil}, false},
		{"one that is there", []error{nil}, false},
		{"one that is ending", []error{dropped, refused}, true},
		{"one that has as many connections as it may", []error{dropped}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &nodes{dialer: func(context.Context, string, string) (net.Conn, error) {
				err := c.errs[0]
				if len(c.errs) > 1 {
					c.errs = c.errs[1:]
				}
				if err != nil && err != dropped {
					return nil, err
				}
				conn, other := net.Pipe()
				if err == dropped {
					return conn, other.Close()
				}
				t.Cleanup(func() { other.Close() })
				return conn, nil
			}}
			n.probes.ctx, n.probes.cancel = context.WithCancel(t.Context())
			gone := false
			n.probe("broker:9092", func() { gone = true })
			n.probes.Wait()
			n.probes.cancel()
			if gone != c.gone {
				t.Errorf("%s: gone %v, want %v", c.what, gone, c.gone)
			}
		})
	}
}

// finalize has a cluster finalize a level of group.version.
func finalize(t *testing.T, cl *kgo.Client, level int16) error {
	t.Helper()
	const upgrade, downgrade = 1, 2
	u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	if u.Feature, u.MaxVersionLevel, u.UpgradeType = metadata.GroupFeature, level, upgrade; level == 0 {
		u.UpgradeType = downgrade
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = append(req.FeatureUpdates, u)
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return fmt.Errorf("%w: %s", err, *resp.ErrorMessage)
	}
	return nil
}

// A feature is raised once every controller says that its release supports the level: one that does not run may be of an older one. It is taken back
// all the same.
func TestFeaturesWaitForEveryController(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 3)
		s.start(1, 2, 3, 11)
		s.stop(3)
		cl := s.client(11)
		if err := finalize(t, cl, 0); err != nil {
			t.Error(err)
		}
		if err := finalize(t, cl, 1); !errors.Is(err, kerr.InvalidUpdateVersion) || !strings.Contains(err.Error(), "controller 3") {
			t.Errorf("while controller 3 does not run: %v", err)
		}
		s.start(3)
		wait.NoError(t, func() error { return finalize(t, cl, 1) })
		if level := s.nodes[11].metadata.Image().Features()[metadata.GroupFeature]; level != 1 {
			t.Errorf("the level is %d", level)
		}
	})
}

// Controllers that are brokers have told what they support when they registered: one that does not run holds up no upgrade. A node alone asks nobody.
func TestFeaturesOfControllersThatAreBrokers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		alone := started(t, vfs.NewMem())
		defer stopped(t, alone)
		one := clientOf(t, alone)
		defer one.Close()
		c := newCluster(t)
		c.start(0, 1, 2)
		c.stop(1)
		for name, cl := range map[string]*kgo.Client{"one node": one, "two of three": c.client(0)} {
			for _, level := range []int16{0, 1} {
				if err := finalize(t, cl, level); err != nil {
					t.Errorf("%s, to level %d: %v", name, level, err)
				}
			}
		}
	})
}
